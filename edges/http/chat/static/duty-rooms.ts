// Recognizes the room of a conversation with a duty.

export const dutyID = (room: string): string | undefined => /^duty~([0-9a-f]+)-[0-9a-f]{24}@[^/]+$/.exec(room)?.[1];
export const isDutyRoom = (jid: string): boolean => !!dutyID(jid);
