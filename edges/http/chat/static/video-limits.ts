// How much video a participant sends to each other one. The total stays the same as the call grows, and audio is never reduced.

export interface VideoLimit { bitrate: number, height: number, frameRate: number }

const cameraBudget = 1_200_000, screenBudget = 2_000_000; // bit/s to all others together

export function videoLimit(others: number, screen: boolean): VideoLimit {
  const share = Math.max(1, others);
  if (screen) return { bitrate: Math.floor(screenBudget / share), height: Infinity, frameRate: share > 3 ? 5 : 15 }; // text must stay readable

  const height = share === 1 ? 720 : share <= 3 ? 360 : 180;
  return { bitrate: Math.floor(cameraBudget / share), height, frameRate: share > 3 ? 15 : 30 };
}

/** Applies a limit to a sender that has a track, unless it is in force. */
export async function limitSender(sender: RTCRtpSender, { bitrate, height, frameRate }: VideoLimit): Promise<void> {
  const parameters = sender.getParameters(), [encoding] = parameters.encodings;
  const scale = Math.max(1, (sender.track?.getSettings().height ?? 0) / height);
  if (!encoding || (encoding.maxBitrate === bitrate && encoding.scaleResolutionDownBy === scale)) return;

  Object.assign(encoding, { maxBitrate: bitrate, scaleResolutionDownBy: scale, maxFramerate: frameRate, priority: 'very-low' });
  await sender.setParameters(parameters);
}
