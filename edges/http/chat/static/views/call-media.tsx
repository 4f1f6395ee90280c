// The players of a call's tracks.

import { useLayoutEffect, useRef } from 'preact/hooks';
import { keepOutput } from '../audio-output.ts';

function useTrack<E extends HTMLMediaElement>(track: MediaStreamTrack | undefined) {
  const element = useRef<E>(null);
  useLayoutEffect(() => { if (element.current) element.current.srcObject = track ? new MediaStream([track]) : null; }, [track]);
  return element;
}

export function Video({ track, class: classes, label }: { track?: MediaStreamTrack, class: string, label: string }) {
  return <video ref={useTrack<HTMLVideoElement>(track)} class={classes} aria-label={label} hidden={!track} autoplay playsInline muted />;
}

/** Plays another user's voice. */
export function Voice({ track, speaker = '' }: { track?: MediaStreamTrack, speaker?: string }) {
  const audio = useTrack<HTMLAudioElement>(track);
  useLayoutEffect(() => (track && audio.current ? keepOutput(audio.current, speaker) : undefined), [track, speaker]);
  return <audio ref={audio} hidden={!track} autoplay />;
}
