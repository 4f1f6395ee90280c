// Lets the user see that a microphone works, and hear an output device.

import { useLayoutEffect, useState } from 'preact/hooks';
import { playTone } from '../ringtone.js';
import { tr } from '../texts.ts';

const levelInterval = 100; // ms
const soundLength = 2500; // ms

export function MicrophoneLevel({ track }: { track?: MediaStreamTrack }) {
  const [level, setLevel] = useState(0);
  useLayoutEffect(() => {
    setLevel(0);
    if (!track) return undefined;

    const context = new AudioContext(), analyser = new AnalyserNode(context, { fftSize: 4096 }), samples = new Float32Array(analyser.fftSize);
    context.createMediaStreamSource(new MediaStream([track])).connect(analyser);
    const timer = setInterval(() => {
      analyser.getFloatTimeDomainData(samples);
      setLevel(Math.sqrt(Math.max(0, ...samples))); // the root makes quiet speech visible
    }, levelInterval);

    return () => {
      clearInterval(timer);
      void context.close();
    };
  }, [track]);
  return <meter value={level} aria-label={tr`Microphone level`} title={tr`Microphone level`} />;
}

export function TestSound({ tone, device, label }: { tone: 'incoming' | 'outgoing', device?: string, label: string }) {
  const [playing, setPlaying] = useState(false);
  useLayoutEffect(() => {
    if (!playing) return undefined;

    const stop = playTone(tone, device), timer = setTimeout(() => setPlaying(false), soundLength);
    return () => {
      clearTimeout(timer);
      stop();
    };
  }, [playing, device]);
  return (
    <button type="button" class={playing ? 'button main' : 'button'} data-do={`test-${tone}`} aria-label={`${tr`Test`}: ${label}`} aria-pressed={playing}
      onClick={() => setPlaying(!playing)}>{tr`Test`}</button>
  );
}
