// Checks a stanza against the rules of XEP-0166, 0167, 0176, 0293, 0294, 0320, 0338, 0339 and 0353, for unit and browser tests.
// Rules marked "parsers" are optional in the XEPs, but Monal or Conversations refuses a stanza without them.

/**
 * It uses nothing from outside, so that a browser test can run it in the page.
 * @param {Element} stanza
 * @returns {string[]} the violations
 */
export function jingleViolations(stanza) {
  const jingle = 'urn:xmpp:jingle:1', rtp = 'urn:xmpp:jingle:apps:rtp:1', ice = 'urn:xmpp:jingle:transports:ice-udp:1', calls = 'urn:xmpp:jingle-message:0';
  const ssma = 'urn:xmpp:jingle:apps:rtp:ssma:0', grouping = 'urn:xmpp:jingle:apps:grouping:0', info = 'urn:xmpp:jingle:apps:rtp:info:1';
  const upTo = (max, min = 0) => ({ test: (value) => /^\d+$/.test(value) && value >= min && value <= max });
  const oneOf = (words) => new RegExp(`^(${words.replaceAll(' ', '|')})$`);
  const word = /^\S+$/, uint = upTo(2 ** 32 - 1), creator = oneOf('initiator responder'), fullJID = /^[^/]+\/./;
  const actions = oneOf('content-(accept add modify reject remove) description-info session-(accept info initiate terminate) transport-info');
  const reasons = oneOf('busy cancel connectivity-error decline expired failed-application failed-transport general-error gone incompatible-parameters '
    + 'media-error security-error success timeout unsupported-applications unsupported-transports');
  const attributes = { // by namespace and name; a leading ? marks an optional attribute
    [`${jingle} jingle`]: { action: actions, sid: /^[\w.:-]+$/, '?initiator': fullJID, '?responder': fullJID },
    [`${jingle} content`]: { creator, name: word, '?senders': oneOf('both initiator responder none') },
    [`${rtp} description`]: { media: oneOf('audio video'), '?ssrc': uint },
    [`${rtp} payload-type`]: { id: upTo(127), '?name': word, '?clockrate': uint, '?channels': upTo(255, 1) },
    [`${rtp} parameter`]: { name: word, value: word },
    [`${info} mute`]: { creator, '?name': word },
    [`${info} unmute`]: { creator, '?name': word },
    [`${ice} transport`]: { ufrag: /^[\w+/-]{4,256}$/, pwd: /^[\w+/-]{22,256}$/ },
    [`${ice} candidate`]: { component: upTo(255, 1), foundation: word, generation: upTo(255), id: /^[a-z_][\w.-]*$/i, ip: word, port: upTo(65535),
      priority: upTo(2 ** 31 - 1, 1), protocol: oneOf('udp'), type: oneOf('host prflx relay srflx'), '?network': upTo(255), '?rel-addr': word, '?rel-port': upTo(65535) },
    'urn:xmpp:jingle:apps:rtp:rtcp-fb:0 rtcp-fb': { type: word, '?subtype': word },
    'urn:xmpp:jingle:apps:rtp:rtp-hdrext:0 rtp-hdrext': { id: upTo(255, 1), uri: word, '?senders': oneOf('both initiator responder') },
    'urn:xmpp:jingle:apps:dtls:0 fingerprint': { hash: word, setup: oneOf('active passive actpass') },
    [`${grouping} group`]: { semantics: oneOf('BUNDLE') },
    [`${grouping} content`]: { name: word },
    [`${ssma} source`]: { ssrc: uint },
    [`${ssma} ssrc-group`]: { semantics: oneOf('FID FEC FEC-FR DUP SIM') },
    [`${ssma} parameter`]: { name: word, '?value': /./ },
    ...Object.fromEntries(['propose', 'ringing', 'proceed', 'reject', 'retract', 'finish'].map((name) => [`${calls} ${name}`, { id: word }])),
  };

  const found = [], all = [...stanza.querySelectorAll('*')];
  const must = (holds, el, rule) => { if (!holds) found.push(`<${el.localName}>: ${rule}`); };
  const within = (parent, name, space) => [...parent.querySelectorAll('*')].filter((el) => el.localName === name && (!space || el.namespaceURI === space));
  const values = (list, name) => list.map((el) => el.getAttribute(name));
  const unique = (list) => new Set(list).size === list.length;

  for (const el of all) {
    const rules = attributes[`${el.namespaceURI} ${el.localName}`];
    for (const [key, syntax] of Object.entries(rules ?? {})) {
      const value = el.getAttribute(key.replace('?', ''));
      must(value === null ? key.startsWith('?') : syntax.test(value), el, `${key} is ${value}`);
    }
    for (const { name } of rules ? el.attributes : []) must(name === 'xmlns' || name in rules || `?${name}` in rules, el, `unknown attribute ${name}`);
  }
  for (const el of within(stanza, 'reason', jingle)) must(reasons.test(el.firstElementChild?.localName), el, 'needs a defined condition');
  for (const el of within(stanza, 'fingerprint')) must(/^[\dA-F]{2}(:[\dA-F]{2})+$/.test(el.textContent), el, 'needs a digest in upper case');
  for (const el of all.filter((e) => e.namespaceURI === calls && e.parentElement === stanza)) {
    must(stanza.getAttribute('type') === 'chat', el, 'needs a message of type chat');
    must(el.localName === 'ringing' || within(stanza, 'store', 'urn:xmpp:hints').length, el, 'needs a store hint');
    must(el.localName !== 'propose' || within(el, 'description', rtp).length, el, 'needs a description');
  }
  for (const el of within(stanza, 'jingle', jingle)) {
    const action = el.getAttribute('action'), contents = within(el, 'content', jingle), names = values(contents, 'name');
    const offer = ['session-initiate', 'content-add'].includes(action), answer = ['session-accept', 'content-accept'].includes(action);
    must(contents.length || ['session-info', 'session-terminate'].includes(action), el, 'needs a content');
    must(unique(names), el, 'repeats a content');
    must(el.hasAttribute('initiator') === (action === 'session-initiate'), el, 'only a session-initiate names the initiator');
    must(el.hasAttribute('responder') === (action === 'session-accept'), el, 'only a session-accept names the responder');
    must(action !== 'session-terminate' || within(el, 'reason', jingle).length, el, 'needs a reason');
    must(action !== 'content-modify' || contents.every((c) => c.hasAttribute('senders')), el, 'needs senders');
    if (action.startsWith('session-')) for (const member of within(el, 'content', grouping)) must(names.includes(member.getAttribute('name')), member, 'is not in the session');
    for (const content of offer || answer ? contents : []) {
      const payloads = within(content, 'payload-type', rtp), ids = values(payloads, 'id'), [fingerprint] = within(content, 'fingerprint');
      must(within(content, 'description', rtp).length === 1 && within(content, 'transport', ice).length === 1, content, 'needs one description and one transport');
      must(ids.length && unique(ids), content, 'needs distinct payload types');
      must(unique(values(within(content, 'rtp-hdrext'), 'id')), content, 'repeats a header extension');
      must(fingerprint && !(answer && fingerprint.getAttribute('setup') === 'actpass'), content, 'needs a fingerprint, and an answer a DTLS role');
      for (const p of payloads) {
        must(p.hasAttribute('name') && p.hasAttribute('clockrate'), p, 'parsers: needs a name and a clock rate');
        for (const apt of within(p, 'parameter').filter((e) => e.getAttribute('name') === 'apt')) must(ids.includes(apt.getAttribute('value')), p, 'refers to a missing type');
      }
      const described = values(within(content, 'source', ssma).filter((s) => s.parentElement.localName === 'description'), 'ssrc');
      for (const member of within(content, 'source', ssma)) must(described.includes(member.getAttribute('ssrc')), member, 'is not described');
    }
  }
  return found;
}
