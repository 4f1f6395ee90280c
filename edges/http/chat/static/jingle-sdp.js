// Maps between the browser's SDP and Jingle contents (XEP-0167, 0176, 0293, 0294, 0320, 0338, 0339).
// Every remote value is checked against the syntax of its field, so that it cannot add a line or a field to the SDP.

import { child, children, ns, xml } from './xml.js';

/** @typedef {{ufrag: string, pwd: string, fingerprint: string, setup: string}} Transport Missing and invalid values are empty. */
/**
 * @typedef {object} Content
 * @property {string} name also the SDP mid
 * @property {string} creator
 * @property {string} senders
 * @property {string} media audio or video; empty without a usable RTP description
 * @property {string[]} formats payload types
 * @property {string[]} attributes of the SDP media section, without "a="
 * @property {Transport} transport
 * @property {string[]} candidates
 */

const nsFeedback = 'urn:xmpp:jingle:apps:rtp:rtcp-fb:0';
const nsExtension = 'urn:xmpp:jingle:apps:rtp:rtp-hdrext:0';
const nsSource = 'urn:xmpp:jingle:apps:rtp:ssma:0';
const nsGroup = 'urn:xmpp:jingle:apps:grouping:0';
const nsICE = 'urn:xmpp:jingle:transports:ice-udp:1';
const nsDTLS = 'urn:xmpp:jingle:apps:dtls:0';

export const jingleFeatures = [ns.jingle, ns.calls, ns.muji, ns.callInvites, ns.rtp, 'urn:xmpp:jingle:apps:rtp:audio', 'urn:xmpp:jingle:apps:rtp:video', nsICE, nsDTLS,
  nsFeedback, nsExtension, 'urn:ietf:rfc:5576', 'urn:ietf:rfc:5888'];

const maxSources = 8; // of a content, which has one track
const maxPayloads = 128; // as in RTP

const number = /^\d{1,10}$/, token = /^[\w.+-]{1,64}$/, word = /^[!-~]{1,256}$/, words = /^[ -~]{1,256}$/, parameterValue = /^[!-:<-~]{1,512}$/;
const address = /^([\da-f.:]{2,45}|[\w-]{1,63}\.local)$/i;

/** @type {(el: Element | null, name: string, syntax: RegExp) => string} */
const checked = (el, name, syntax) => syntax.exec(el?.getAttribute(name) ?? '')?.[0] ?? '';

/** @type {(parts: TemplateStringsArray, ...values: string[]) => string[]} One line, or none if a value is empty. */
const complete = (parts, ...values) => (values.every(Boolean) ? [String.raw(parts, ...values)] : []);

/** @type {(separator: string, values: string[]) => string} */
const joined = (separator, values) => values.filter(Boolean).join(separator);

/** @type {(payload: Element, description: Element, media: string) => string[]} */
const readPayload = (payload, description, media) => {
  const id = checked(payload, 'id', number), channels = media === 'audio' ? checked(payload, 'channels', /^[2-8]$/) : '';
  const parameters = children(payload, 'parameter').map((p) => joined('=', [checked(p, 'name', parameterValue), checked(p, 'value', parameterValue)]));
  return [
    ...complete`rtpmap:${id} ${checked(payload, 'name', token)}/${checked(payload, 'clockrate', number)}`.map((line) => joined('/', [line, channels])),
    ...[payload, description].flatMap((el) => children(el, 'rtcp-fb', nsFeedback))
      .flatMap((f) => complete`rtcp-fb:${id} ${joined(' ', [checked(f, 'type', token), checked(f, 'subtype', token)])}`),
    ...complete`fmtp:${id} ${joined(';', parameters)}`,
  ];
};

/** @type {(description: Element) => string[]} StanzaJS describes only the first source of a group; browsers require all. */
const readSources = (description) => {
  const sources = new Map(children(description, 'source', nsSource).map((el) => [checked(el, 'ssrc', number), el]));
  const groups = children(description, 'ssrc-group', nsSource).flatMap((group) => {
    const members = children(group, 'source').map((el) => checked(el, 'ssrc', number)), first = sources.get(members[0]);
    for (const ssrc of members) if (!sources.has(ssrc)) sources.set(ssrc, first);
    return first ? complete`ssrc-group:${checked(group, 'semantics', token)} ${joined(' ', members)}` : [];
  });
  return groups.concat([...sources].slice(0, maxSources).flatMap(([ssrc, el]) => children(el, 'parameter')
    .flatMap((p) => complete`ssrc:${ssrc} ${checked(p, 'name', /^(cname|msid)$/)}:${checked(p, 'value', words)}`)));
};

/** @type {(el: Element) => string[]} RTCP is multiplexed, so only component 1 is used. */
const readCandidate = (el) => {
  const fields = [checked(el, 'foundation', word), checked(el, 'component', /^1$/), checked(el, 'protocol', /^udp$/i), checked(el, 'priority', number),
    checked(el, 'ip', address), checked(el, 'port', number), 'typ', checked(el, 'type', /^(host|srflx|prflx|relay)$/)];
  const related = complete`raddr ${checked(el, 'rel-addr', address)} rport ${checked(el, 'rel-port', number)}`;
  return fields.every(Boolean) ? [`candidate:${[...fields, ...related].join(' ')}`] : [];
};

/** @type {(el: Element) => Content} */
const readContent = (el) => {
  const description = child(el, 'description', ns.rtp), transport = child(el, 'transport', nsICE), fingerprint = child(transport, 'fingerprint', nsDTLS);
  const payloads = children(description, 'payload-type').filter((p) => checked(p, 'id', number)).slice(0, maxPayloads);
  const media = payloads.length ? checked(description, 'media', /^(audio|video)$/) : '';
  const digest = /^[\da-f:]{59,191}$/i.exec(fingerprint?.textContent.trim() ?? '')?.[0] ?? '';
  return {
    name: checked(el, 'name', word),
    creator: checked(el, 'creator', /^responder$/) || 'initiator',
    senders: checked(el, 'senders', /^(initiator|responder|none)$/) || 'both',
    media,
    formats: payloads.map((p) => checked(p, 'id', number)),
    attributes: [
      ...payloads.flatMap((p) => readPayload(p, description, media)),
      ...children(description, 'rtp-hdrext', nsExtension).flatMap((e) => complete`extmap:${checked(e, 'id', number)} ${checked(e, 'uri', word)}`),
      ...readSources(description),
    ],
    transport: {
      ufrag: checked(transport, 'ufrag', word),
      pwd: checked(transport, 'pwd', word),
      fingerprint: complete`${checked(fingerprint, 'hash', token)} ${digest.toUpperCase()}`[0] ?? '',
      setup: checked(fingerprint, 'setup', /^(active|passive|actpass)$/),
    },
    candidates: children(transport, 'candidate').flatMap(readCandidate),
  };
};

/** @type {(jingle: Element) => Content[]} */
export const readContents = (jingle) => children(jingle, 'content', ns.jingle).map(readContent).filter((c) => c.name);

/** @type {(jingle: Element) => boolean} */
export const isBundled = (jingle) => children(jingle, 'group', nsGroup).some((g) => g.getAttribute('semantics') === 'BUNDLE');

/**
 * Every section is sendrecv: the session obeys `senders` by withholding its track, which needs no renegotiation.
 * @type {(contents: Content[], bundled: boolean, version: number, iceLite?: boolean) => string}
 */
export const toSDP = (contents, bundled, version, iceLite) => [
  'v=0', `o=- 1 ${version} IN IP4 0.0.0.0`, 's=-', 't=0 0',
  ...iceLite ? ['a=ice-lite'] : [],
  ...bundled ? [`a=group:BUNDLE ${contents.map((c) => c.name).join(' ')}`] : [],
  ...contents.flatMap(({ name, media, formats, attributes, transport: { ufrag, pwd, fingerprint, setup } }) => [
    `m=${media} 9 UDP/TLS/RTP/SAVPF ${formats.join(' ')}`, 'c=IN IP4 0.0.0.0',
    ...[`mid:${name}`, `ice-ufrag:${ufrag}`, `ice-pwd:${pwd}`, 'ice-options:trickle', `fingerprint:${fingerprint}`, `setup:${setup}`, 'sendrecv', 'rtcp-mux',
      ...attributes].map((a) => `a=${a}`),
  ]),
  '',
].join('\r\n');

/** @type {(lines: string[], prefix: string) => string[]} */
const after = (lines, prefix) => lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length));

/** @type {(sdp: string) => Content[]} Reads the browser's own SDP, without header extensions that work in one direction only. */
export const fromSDP = (sdp) => {
  const [session, ...sections] = sdp.split('\r\nm=').map((section) => section.split('\r\n'));
  return sections.map((lines) => {
    const [media, port, , ...formats] = lines[0].split(' ');
    const first = (/** @type {string} */ name) => after([...lines, ...session], `a=${name}:`)[0] ?? '';
    return {
      name: first('mid'), creator: 'initiator', senders: 'both', media: port === '0' && !lines.includes('a=bundle-only') ? '' : media, formats,
      attributes: after(lines, 'a=').filter((a) => /^((rtpmap|rtcp-fb|fmtp|ssrc|ssrc-group):|extmap:\d+ )/.test(a)),
      transport: { ufrag: first('ice-ufrag'), pwd: first('ice-pwd'), fingerprint: first('fingerprint'), setup: first('setup') },
      candidates: [],
    };
  });
};

/** @type {(content: Content, id: string) => string} The name and clock rate of a payload type. A static one may have neither. */
const codecOf = ({ attributes }, id) => after(attributes, `rtpmap:${id} `)[0]?.toLowerCase().split('/', 2).join('/') ?? '';

/** @type {(content: Content, id: string) => string[]} */
const parametersOf = ({ attributes }, id) => after(attributes, `fmtp:${id} `).flatMap((list) => list.split(';'));

/** @type {(content: Content, keep: (id: string) => boolean) => Content} Removes payload types, and the retransmission types that refer to them. */
const withFormats = (content, keep) => {
  const kept = content.formats.filter(keep), formats = kept.filter((id) => after(parametersOf(content, id), 'apt=').every((apt) => kept.includes(apt)));
  const attributes = content.attributes.filter((a) => [undefined, ...formats].includes(/^(?:rtpmap|rtcp-fb|fmtp):(\d+) /.exec(a)?.[1]));
  return { ...content, formats, attributes };
};

/**
 * Derives the answer to the browser's current offer. Jingle describes a content once, but the browser offers all contents
 * again at each change, and refuses an answer that has anything which that offer lacks (RFC 3264, section 6.1).
 * @param {Content[]} offer
 * @param {Content[]} peer what the peer has described
 * @returns {Content[]}
 */
export const answerTo = (offer, peer) => offer.flatMap((offered) => peer.filter((c) => c.name === offered.name).map((described) => {
  const codecs = offered.formats.map((id) => codecOf(offered, id));
  const answer = withFormats(described, (id) => (codecOf(described, id) ? codecs.includes(codecOf(described, id)) : offered.formats.includes(id)));
  return {
    ...answer,
    attributes: answer.attributes.filter((a) => !a.startsWith('extmap:') || offered.attributes.includes(a)),
    transport: { ...answer.transport, setup: answer.transport.setup === 'passive' ? 'passive' : 'active' },
  };
}));

/** @type {(name: string, attributes: Record<string, string | undefined>, ...content: unknown[]) => unknown} */
const element = (name, attributes, ...content) => (
  xml`<${name}${Object.entries(attributes).map(([key, value]) => value !== undefined && xml` ${key}='${value}'`)}>${content}</${name}>`);

/** @type {(text: string, separator: string) => unknown} XEP-0167 requires a name. The events of DTMF, "0-15", have none and are the default. */
const writeParameter = (text, separator) => {
  const at = text.indexOf(separator);
  return at > 0 && element('parameter', { name: text.slice(0, at).trim(), value: text.slice(at + 1) });
};

/** @type {(content: Content) => unknown} */
const writeDescription = (content) => {
  // Redundant encoding (RFC 2198) does not work without its nameless parameter.
  const { media, formats, attributes } = withFormats(content, (id) => !codecOf(content, id).startsWith('red/') || !parametersOf(content, id).length);
  const fields = (/** @type {string} */ prefix) => after(attributes, prefix).map((value) => value.split(' '));
  const sources = [...new Set(fields('ssrc:').map(([ssrc]) => ssrc))];
  return element('description', { xmlns: ns.rtp, media, ssrc: sources[0] },
    formats.map((id) => {
      const [name, clockrate, channels] = after(attributes, `rtpmap:${id} `)[0]?.split('/') ?? [];
      return element('payload-type', { id, name, clockrate, channels },
        parametersOf(content, id).map((p) => writeParameter(p, '=')),
        fields(`rtcp-fb:${id} `).map(([type, subtype]) => element('rtcp-fb', { xmlns: nsFeedback, type, subtype })));
    }),
    fields('extmap:').map(([id, uri]) => element('rtp-hdrext', { xmlns: nsExtension, id, uri })),
    fields('ssrc-group:').map(([semantics, ...all]) => element('ssrc-group', { xmlns: nsSource, semantics }, all.map((ssrc) => element('source', { ssrc })))),
    sources.map((ssrc) => element('source', { xmlns: nsSource, ssrc }, after(attributes, `ssrc:${ssrc} `).map((p) => writeParameter(p, ':')))),
    element('rtcp-mux', {}));
};

/** @type {(line: string) => unknown} */
const writeCandidate = (line) => {
  const [foundation, component, protocol, priority, ip, port, ...rest] = line.replace('candidate:', '').split(' ');
  const option = (/** @type {string} */ name) => rest.find((_, n) => n % 2 && rest[n - 1] === name);
  return element('candidate', {
    id: `c${crypto.randomUUID().slice(0, 8)}`, foundation, component, protocol: protocol.toLowerCase(), priority, ip, port, type: option('typ'),
    'rel-addr': option('raddr'), 'rel-port': option('rport'), generation: option('generation') ?? '0', network: '0',
  });
};

/** @type {(content: Content) => unknown} */
export const writeContent = (content) => {
  const { creator, name, senders, transport: { ufrag, pwd, fingerprint, setup } } = content, [hash, digest] = fingerprint.split(' ');
  return element('content', { creator, name, senders }, writeDescription(content),
    element('transport', { xmlns: nsICE, ufrag, pwd }, element('fingerprint', { xmlns: nsDTLS, hash, setup }, digest)));
};

/** @type {(content: Content, candidates: string[]) => unknown} The content of a transport-info. */
export const writeTransport = ({ creator, name, transport: { ufrag, pwd } }, candidates) => (
  element('content', { creator, name }, element('transport', { xmlns: nsICE, ufrag, pwd }, candidates.map(writeCandidate))));

/** @type {(contents: Content[]) => unknown} */
export const writeBundle = (contents) => element('group', { xmlns: nsGroup, semantics: 'BUNDLE' }, contents.map(({ name }) => element('content', { name })));
