// The sound of an alert.

const pause = 2000; // ms after a sound in which further alerts share it
const notes = [{ frequency: 784, start: 0 }, { frequency: 1047, start: 0.11 }]; // Hz, seconds
const length = 0.3; // seconds of each note

let played = -Infinity;

/** Plays the sound. Returns false if the browser would block it, because the user has not interacted with this tab. */
export function chime(): boolean {
  if (!navigator.userActivation?.hasBeenActive || typeof AudioContext === 'undefined') return false;
  if (performance.now() - played < pause) return true;
  played = performance.now();
  const context = new AudioContext();
  for (const { frequency, start } of notes) {
    const tone = new OscillatorNode(context, { frequency }), volume = new GainNode(context, { gain: 0 });
    volume.gain.setValueAtTime(0, start).linearRampToValueAtTime(0.15, start + 0.01).exponentialRampToValueAtTime(0.001, start + length);
    tone.connect(volume).connect(context.destination);
    tone.start(start);
    tone.stop(start + length);
  }
  setTimeout(() => void context.close(), pause);
  return true;
}
