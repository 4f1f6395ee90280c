// Keys that belong to an input method editor (IME).

const processedByIME = 229;

/** Safari ends the composition before it reports the Enter that confirms it. Only the key code tells that one apart. */
export const isComposing = (e: KeyboardEvent): boolean => e.isComposing || e.keyCode === processedByIME;
