// Recognizes the room of a conversation with a duty.

export const isDutyRoom = (jid: string): boolean => /^duty~[0-9a-f]+-[0-9a-f]{24}@[^/]+$/.test(jid);
