// Repeats the requests that a session makes only once, so that a busy server does not leave the page incomplete.

const firstDelay = 3000; // ms
const maxDelay = 300_000;
const temporary = ['offline', 'timeout', 'internal-server-error', 'remote-server-timeout'];

export function isTemporary(error: unknown): boolean {
  const { type, condition = '' } = error as { type?: string, condition?: string };
  return type === 'wait' || temporary.includes(condition);
}

/**
 * Calls load, and again after each temporary failure, until the session ends. The result is never rejected, and waits
 * only for the first attempt.
 */
export async function keepTrying(stream: { state?: string, sessions: number }, load: () => Promise<unknown>, delay = firstDelay): Promise<void> {
  const { sessions } = stream;
  try {
    await load();
  } catch (error) {
    if (error instanceof TypeError) reportError(error);
    if (!isTemporary(error)) return;

    setTimeout(() => {
      if (stream.state !== 'ended' && stream.sessions === sessions) void keepTrying(stream, load, Math.min(2 * delay, maxDelay));
    }, delay * (0.75 + Math.random() / 2));
  }
}
