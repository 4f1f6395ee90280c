// The file of a message: a picture, a player, a download link, or the progress of its upload.

import { describeFile, fileName, glyph } from '../file-labels.ts';
import { visible } from '../files.js';
import { size } from '../format.ts';
import { tr } from '../texts.ts';
import type { Thumbnail } from '../thumbnail.ts';
import { action } from './dialog.tsx';
import { Icon, Tool } from './icon.tsx';
import { showPicture } from './picture.tsx';

export interface SharedFile {
  url: string;
  /** The URL on the connected node, if the cluster has the file. */
  near?: string;
  thumbnail?: Thumbnail;
  /** The same for the thumbnail. */
  nearThumbnail?: string;
  name?: string;
  kind?: string;
  size?: number;
  width?: number;
  height?: number;
  /** The picture could not be loaded. */
  lost?: boolean;
  /** During an upload: the bytes sent, and the object URL of a picture. */
  sent?: number;
  preview?: string;
}

const pictureSide = 320; // px
const newTab = { target: '_blank', rel: 'noopener noreferrer' };

function displaySize({ width, height }: SharedFile) {
  if (!width || !height) return { width: pictureSide, height: pictureSide * 3 / 4 };
  const scale = Math.min(1, pictureSide / width, pictureSide / height);
  return { width: Math.max(64, Math.round(width * scale)), height: Math.max(48, Math.round(height * scale)) };
}

/** How a file can be shown inline. */
export function mediaType(file: SharedFile | undefined): 'image' | 'video' | 'audio' | undefined {
  if (!file?.kind || file.lost || !(file.near || file.preview)) return undefined;
  return visible.test(file.kind) ? 'image' : (['video', 'audio'] as const).find((type) => file.kind?.startsWith(`${type}/`));
}

interface Props {
  file: SharedFile;
  sending: boolean;
  onStop: () => void;
  /** Receives what loading a picture revealed: its size, which the sender may have omitted, or that it is gone. */
  onLoaded: (facts: Partial<SharedFile>) => void;
}

export function Attachment({ file, sending, onStop, onLoaded }: Props) {
  const label = fileName(file), type = mediaType(file), { near = '' } = file;
  const caption = (detail: string) => <><Icon name={glyph(file)} /><span><b class="clip">{label}</b><small>{detail}</small></span></>;
  if (file.sent !== undefined) {
    return <>
      {file.preview && <img src={file.preview} alt={label} {...displaySize(file)} />}
      <div class="file">
        {caption(sending ? tr`${size(file.sent) || '0 KB'} of ${size(file.size)}` : size(file.size))}
        {sending && <Tool icon="close" label={tr`Stop sending ${label}`} title={tr`Stop`} data-do="stop" onClick={action(onStop)} />}
      </div>
      {sending && <progress max={file.size} value={file.sent} aria-label={label} />}
    </>;
  }
  if (type === 'image') {
    const view = (e: MouseEvent) => { if (!e.ctrlKey && !e.metaKey && !e.shiftKey) action(() => showPicture(near, label))(e); };
    return (
      <a href={near} {...newTab} data-do="view" data-name={label} onClick={view}>
        <img loading="lazy" src={file.nearThumbnail ?? near} alt={label} {...displaySize(file)} onError={() => onLoaded(file.nearThumbnail ? { thumbnail: undefined } : { lost: true })}
          onLoad={({ currentTarget: img }) => { if (!file.width) onLoaded({ width: img.naturalWidth, height: img.naturalHeight }); }} />
      </a>
    );
  }
  if (type === 'video') return <video src={near} controls preload="metadata" aria-label={label} {...displaySize(file)} />;
  if (type === 'audio') return <audio src={near} controls preload="metadata" aria-label={label} />;
  const detail = [file.kind && describeFile(file), (!near || !file.kind) && new URL(file.url).host].filter(Boolean).join(', '); // a name must not hide the host
  return <a class="file" href={near || file.url} {...newTab}>{caption(detail)}<Icon name="down" /></a>;
}
