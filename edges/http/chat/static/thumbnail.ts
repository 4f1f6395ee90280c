// A small copy of a picture (XEP-0264), which the sender's page makes so that a preview need not load the picture.

export interface Thumbnail { url: string, kind?: string, width?: number, height?: number }

const side = 640; // px, twice that of a preview
const minPictureSize = 200_000; // bytes, below which a picture is its own preview
const quality = 0.75;
const minOpacity = 250; // of 255, which allows for rounding
const publicIDLength = 12;

/** Returns undefined for a picture that is small, may be animated, or cannot be drawn. */
export async function drawThumbnail(file: Blob, picture: ImageBitmap): Promise<{ blob: Blob, width: number, height: number } | undefined> {
  if (file.size < minPictureSize || !/^image\/(jpe?g|png|bmp)$/.test(file.type)) return undefined;

  const scale = Math.min(1, side / picture.width, side / picture.height);
  const [width, height] = [picture.width, picture.height].map((length) => Math.max(1, Math.round(length * scale)));
  const canvas = Object.assign(document.createElement('canvas'), { width, height }), context = canvas.getContext('2d');
  if (!context) return undefined;

  context.imageSmoothingQuality = 'high';
  context.drawImage(picture, 0, 0, width, height);
  const transparent = context.getImageData(0, 0, width, height).data.some((value, n) => n % 4 === 3 && value < minOpacity);
  const blob = await new Promise<Blob | null>((resolve) => { canvas.toBlob(resolve, transparent ? 'image/png' : 'image/jpeg', quality); });
  return blob && blob.size < file.size / 2 ? { blob, width, height } : undefined;
}

/** The name by which the server ties a thumbnail to its picture; undefined for a URL of another upload service. */
export function thumbnailName(pictureURL: string, kind: string): string | undefined {
  const key = /^\/files\/([a-z2-7]{32})\//.exec(new URL(pictureURL).pathname)?.[1];
  return key && `thumbnail-of-${key.slice(0, publicIDLength)}.${kind === 'image/png' ? 'png' : 'jpg'}`;
}
