// The microphone, camera and screen of one call. A device that is granted after the user turned it off is released at once.

import { tr } from './texts.js';

/** @typedef {'microphone' | 'camera' | 'screen'} Source */

/** @type {(source: Source, error: Error) => string} */
const explain = (source, { name, message }) => {
  if (source === 'screen') {
    const cancelled = name === 'NotAllowedError' && !/system/i.test(message);
    return cancelled ? '' : tr`The screen could not be shared. Allow screen recording for this browser in the system settings.`;
  }
  const camera = source === 'camera';
  if (name === 'NotAllowedError') {
    return camera ? tr`Access to the camera is blocked. Allow it in the browser’s site settings and try again.`
      : tr`Access to the microphone is blocked. Allow it in the browser’s site settings and try again.`;
  }
  if (['NotFoundError', 'OverconstrainedError'].includes(name)) {
    return camera ? tr`No camera was found. Connect one and try again.` : tr`No microphone was found. Connect one and try again.`;
  }
  return camera ? tr`The camera could not be started. Close other applications that use it and try again.`
    : tr`The microphone could not be started. Close other applications that use it and try again.`;
};

export class CallDevices {
  /** @type {Partial<Record<Source, MediaStreamTrack>>} */
  tracks = {};
  muted = false;
  /** The latest failure, for the user. */
  problem = '';
  #requests = { microphone: 0, camera: 0, screen: 0 };
  #released = false;
  #held = false;
  #holders = 1;

  /**
   * @param {Partial<Record<Source, string>>} preferred device IDs
   * @param {() => void} changed
   */
  constructor(preferred, changed) {
    this.preferred = preferred;
    this.changed = changed;
  }

  /**
   * @param {Source} source
   * @returns {Promise<boolean>}
   */
  async start(source) {
    if (this.#released) return false;
    this.problem = '';
    this.stop(source); // phones open one camera at a time
    const request = this.#requests[source];
    try {
      const [track] = (await this.#capture(source)).getTracks();
      if (request !== this.#requests[source]) { track.stop(); return false; }
      track.enabled = source !== 'microphone' || this.#audible;
      track.onended = () => this.#lost(source);
      if (source === 'screen') track.contentHint = 'detail';
      this.tracks[source] = track;
    } catch (error) {
      if (request !== this.#requests[source]) return false;
      this.problem = explain(source, /** @type {Error} */ (error));
    }
    this.changed();
    return !!this.tracks[source];
  }

  /** @param {Source} source */
  stop(source) {
    this.#requests[source]++;
    this.tracks[source]?.stop();
    delete this.tracks[source];
    this.changed();
  }

  /** @param {boolean} muted */
  mute(muted) {
    this.muted = muted;
    if (this.tracks.microphone) this.tracks.microphone.enabled = this.#audible; else if (!muted) this.start('microphone');
    this.changed();
  }

  /** @param {boolean} held a call on hold gets silence and no video */
  hold(held) {
    this.#held = held;
    if (this.tracks.microphone) this.tracks.microphone.enabled = this.#audible;
    if (held) {
      this.stop('camera');
      this.stop('screen');
    }
    this.changed();
  }

  get held() { return this.#held; }

  get #audible() { return !this.muted && !this.#held; }

  /** @param {() => void} changed lets a second call use the devices, until both have released them */
  share(changed) {
    const first = this.changed;
    this.#holders++;
    this.changed = () => {
      first();
      changed();
    };
    return this;
  }

  release() {
    this.#holders--;
    if (this.#holders > 0) return;

    this.#released = true;
    for (const source of /** @type {Source[]} */ (['microphone', 'camera', 'screen'])) this.stop(source);
  }

  /** @param {Source} source */
  async #capture(source) {
    const { mediaDevices } = navigator, exact = this.preferred[source];
    if (source === 'screen') return mediaDevices.getDisplayMedia({ video: { frameRate: 15 } });
    /** @type {(choice: MediaTrackConstraints) => Promise<MediaStream>} */
    const open = (choice) => mediaDevices.getUserMedia(source === 'camera' ? { video: { width: 1280, height: 720, ...choice } } : { audio: choice });
    return open(exact ? { deviceId: { exact } } : {}).catch((error) => {
      if (!exact || error.name === 'NotAllowedError') throw error;
      return open({});
    });
  }

  /** @param {Source} source another camera is not started unasked */
  async #lost(source) {
    this.stop(source);
    if (source === 'camera') this.problem = tr`The camera was disconnected.`;
    if (source === 'microphone' && await this.start(source)) this.problem = tr`The microphone was disconnected. The default microphone is now in use.`;
    this.changed();
  }
}
