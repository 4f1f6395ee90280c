// Synthesized tones for an incoming, a waiting and an outgoing call. Browsers play them only after the user has interacted with the page.

import { keepOutput } from './audio-output.ts';

const sampleRate = 16_000;
/** The period is in seconds. A note has its frequency in Hz, and its start and length in seconds. */
const melodies = {
  incoming: { period: 3, peak: 0.2, notes: [[659, 0, 0.25], [880, 0.25, 0.35], [659, 0.8, 0.25], [880, 1.05, 0.35]] },
  waiting: { period: 6, peak: 0.05, notes: [[440, 0.1, 0.15], [440, 0.4, 0.15]] },
  outgoing: { period: 3, peak: 0.2, notes: [[425, 0, 1]] },
};

/**
 * @param {keyof typeof melodies} name
 * @param {string} [device] the ID of an output device. If it is missing or gets unplugged, the default device plays.
 * @returns {() => void} stops the tone
 */
export function playTone(name, device) {
  const { period, peak, notes } = melodies[name];
  const context = new AudioContext(), buffer = context.createBuffer(1, period * sampleRate, sampleRate), samples = buffer.getChannelData(0);
  for (const [frequency, start, length] of notes) {
    for (let n = 0; n < length * sampleRate; n++) {
      const t = n / sampleRate, volume = Math.min(peak, 10 * t, 2 * (length - t));
      samples[Math.round(start * sampleRate) + n] = volume * Math.sin(2 * Math.PI * frequency * t);
    }
  }
  const source = new AudioBufferSourceNode(context, { buffer, loop: true }); // timers are throttled in a hidden tab
  source.start();
  if (!device) {
    source.connect(context.destination);
    return () => void context.close();
  }

  // Only Chromium lets an AudioContext choose its device.
  const output = context.createMediaStreamDestination(), player = new Audio();
  source.connect(output);
  player.srcObject = output.stream;
  const release = keepOutput(player, device);
  player.play().catch(() => source.connect(context.destination));
  return () => {
    release();
    player.srcObject = null;
    context.close();
  };
}
