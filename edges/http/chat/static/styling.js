// Parses message styling (XEP-0393), plain-text lists and links. The result keeps all text, and the cost is linear in its length.

/** @typedef {string | {href: string, text: string} | {directive: string, spans: Span[]}} Span */
/** @typedef {{indent: string, marker: string, spans: Span[]}} ListItem */
/**
 * @typedef {{type: 'paragraph', lines: Span[][]} | {type: 'code', caption: string, text: string}
 *   | {type: 'quote', blocks: Block[]} | {type: 'list', items: ListItem[]}} Block
 */

export const fence = '```';
/** The indentation and marker of a list item. */
export const listItem = /^([ \t]*)([-*•]|\d{1,4}[.)])[ \t]/;

const directives = '*_~`';
const quotation = /^>(?![\d=])/; // ">5" is a comparison
const maxDepth = 4; // levels of quotes or spans; deeper ones stay text
// The server's writer puts a URL in angle brackets if its end would be ambiguous. Both are tested with internal/format/styling/testdata/links.json.
const delimitedLink = /(?<=<)https?:\/\/[^\s<>"\p{Cf}]+(?=>)/u;
const linkCharacter = /[^\s<>"\p{Cf}，。、！？；：（）「」『』【】《》〈〉［］｛｝“”‘’…]/u.source;
const webLink = new RegExp(`(?<![a-z\\d])(?:https?://|www\\.)${linkCharacter}+(?![.,;:!?)\\]}'*_~\`])${linkCharacter}`, 'u');
const emailLink = /(?<![a-z\d.+-]|\w_)[a-z\d][\w.+-]{0,63}@[a-z\d](?:[a-z\d-]{0,62}\.){1,10}[a-z]{2,24}(?![a-z\d])/u;
const links = new RegExp(`${delimitedLink.source}|${webLink.source}|${emailLink.source}`, 'giu');

/** @type {(text: string, depth?: number) => Block[]} */
export const parseStyling = (text, depth = 0) => {
  /** @type {Block[]} */
  const blocks = [];
  const lines = text.split(/\r?\n/);
  for (let i = 0; i < lines.length; i++) {
    const line = lines[i], last = blocks.at(-1), item = listItem.exec(line);
    if (line.startsWith(fence)) {
      const close = lines.indexOf(fence, i + 1), end = close < 0 ? lines.length : close;
      const caption = line.slice(fence.length), code = lines.slice(i + 1, end).join('\n');
      blocks.push(code ? { type: 'code', caption, text: code } : { type: 'code', caption: '', text: caption || fence });
      i = end;
    } else if (quotation.test(line) && depth < maxDepth) {
      const quoted = [];
      for (; quotation.test(lines[i] ?? ''); i++) quoted.push(lines[i].replace(/^>\s?/, ''));
      i--;
      blocks.push({ type: 'quote', blocks: parseStyling(quoted.join('\n'), depth + 1) });
    } else if (item) {
      const entry = { indent: item[1], marker: item[2], spans: parseSpans(line.slice(item[0].length), 0) };
      if (last?.type === 'list') last.items.push(entry); else blocks.push({ type: 'list', items: [entry] });
    } else if (last?.type === 'paragraph') last.lines.push(parseSpans(line, 0));
    else if (line.trim()) blocks.push({ type: 'paragraph', lines: [parseSpans(line, 0)] });
  }
  for (const block of blocks) while (block.type === 'paragraph' && block.lines.at(-1)?.length === 0) block.lines.pop();
  return blocks;
};

/** @type {(line: string, depth: number) => Span[]} */
const parseSpans = (line, depth) => {
  if (depth >= maxDepth || !/[*_~`]/.test(line)) return parseLinks(line);
  const masked = line.replace(links, (link) => link.replace(/[*_~]/g, 'x')); // a span must not end inside a URL
  /** @type {(i: number) => boolean} */
  const afterSpace = (i) => i === 0 || /\s/.test(line[i - 1]);
  /** @type {Record<string, number>} The last position at which each directive can close a span, so that no search is in vain. */
  const lastClose = {};
  for (let i = 1; i < line.length; i++) if (directives.includes(masked[i]) && !afterSpace(i)) lastClose[masked[i]] = i;
  /** @type {(Span | Span[])[]} */
  const spans = [];
  let from = 0;
  for (let i = 0; i < line.length; i++) {
    const directive = masked[i];
    if (!(lastClose[directive] > i + 1) || !afterSpace(i) || /\s/.test(line[i + 1]) || line[i + 1] === directive) continue;
    let end = i + 2;
    while (masked[end] !== directive || afterSpace(end)) end++;
    const inner = line.slice(i + 1, end);
    spans.push(parseLinks(line.slice(from, i)), { directive, spans: directive === '`' ? [inner] : parseSpans(inner, depth + 1) });
    from = end + 1;
    i = end;
  }
  return [...spans, parseLinks(line.slice(from))].flat();
};

/** @type {(match: string, text: string, index: number) => string} Extends a link to the brackets that close its own. */
const withClosingBrackets = (match, text, index) => {
  const unclosed = [];
  for (const c of match) {
    if ('([{'.includes(c)) unclosed.push(')]}'['([{'.indexOf(c)]);
    else if (c === unclosed.at(-1)) unclosed.pop();
  }
  let end = index + match.length;
  while (unclosed.length && text[end] === unclosed.pop()) end++;
  return text.slice(index, end);
};

/** @type {(text: string) => Span[]} A link's text is always its target. */
export const parseLinks = (text) => {
  /** @type {Span[]} */
  const spans = [];
  let from = 0;
  for (const { 0: match, index } of text.matchAll(links)) {
    const link = withClosingBrackets(match, text, index);
    const scheme = /^https?:/i.test(link) ? '' : /^www\./i.test(link) ? 'https://' : 'mailto:';
    spans.push(text.slice(from, index), { href: scheme + link, text: link });
    from = index + link.length;
  }
  return [...spans, text.slice(from)].filter(Boolean);
};

/** @type {(href: string) => string} The host that a link opens, if a user name, escapes or look-alike letters disguise it; otherwise ''. */
export const disguisedHost = (href) => {
  const written = /^https?:\/\/([^/?#]*)/i.exec(href)?.[1].replace(/:\d*$/, '').toLowerCase();
  try {
    const { hostname } = new URL(href);
    return hostname === written ? '' : hostname;
  } catch { return ''; }
};

/** @type {(span: Span) => string} */
const sourceOf = (span) => (typeof span === 'string' ? span : 'directive' in span ? span.directive + span.spans.map(sourceOf).join('') + span.directive : span.text);

/**
 * Whether a span's directives can be hidden. They stay if they may belong to a command or a query, as in `rm *.tmp a*`.
 * @type {(span: {directive: string, spans: Span[]}, next?: Span) => boolean}
 */
export const isPlainlyStyled = ({ directive, spans }, next = '') => {
  const inner = spans.map(sourceOf).join('');
  return directive === '`' || !(/^[.,;:/\\=)\]}]|[([{/\\=]$/.test(inner) || inner.includes(directive) || /^[\w/(]/.test(sourceOf(next)));
};

/** @type {(spans: Span[]) => string} */
const displayedText = (spans) => spans.map((span, at) => {
  const hidden = typeof span !== 'string' && 'directive' in span && isPlainlyStyled(span, spans[at + 1]);
  return hidden ? displayedText(span.spans) : sourceOf(span);
}).join('');

/** @type {(text: string) => string} A text without the directives that a message hides. */
export const withoutDirectives = (text) => {
  let inCode = false;
  return text.split('\n').map((line) => {
    const fenced = line.startsWith(fence);
    if (fenced) inCode = !inCode;
    return inCode || fenced || !/[*_~`]/.test(line) ? line : displayedText(parseSpans(line, 0));
  }).join('\n');
};
