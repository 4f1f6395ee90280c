/** Makes a player use an output device, or the default one while that is unplugged. Returns a function that stops watching. */
export function keepOutput(player: HTMLMediaElement, device: string): () => void {
  const select = () => { player.setSinkId?.(device).catch(() => player.setSinkId('')).catch(() => {}); };
  select();
  navigator.mediaDevices.addEventListener('devicechange', select);
  return () => navigator.mediaDevices.removeEventListener('devicechange', select);
}
