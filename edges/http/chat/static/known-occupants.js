// In a large room, presence shows only some occupants; occupant-list.js learns more.

/** @type {(room: any) => import("./occupant-list.js").Occupant[]} The occupants that the page knows of. */
export const knownOccupants = (room) => [...new Map([...room.list?.known ?? [], ...room.people]).values()];
