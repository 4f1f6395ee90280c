// A client with stream management (XEP-0198) that knows neither Bind 2 nor MAM, and acknowledges nothing.

import assert from "node:assert/strict";
import { connect } from "node:tls";

import { eventually } from "./chat-devices.mjs";
import { cluster } from "./desk.mjs";

/**
 * Logs in with a new session.
 * @param {{jid: string, password: string}} user
 * @param {number} node
 * @param {string} [expired] the ID of a session that the server must refuse to resume first
 * @returns {Promise<{jid: string, id: string, bodies: () => string[]}>}
 */
export async function classicClient({ jid, password }, node, expired) {
  const [local, domain] = jid.split("@"), [host, port] = cluster().nodes[node].addresses.client_tls.split(":");
  const socket = connect({ host, port: Number(port), servername: domain });
  let received = "";
  socket.on("data", (data) => { received += data; });
  socket.on("error", (error) => { received += error.message; });

  /** @type {(request: string, answer: RegExp) => Promise<string>} Returns the first group of the answer. */
  const exchange = async (request, answer) => {
    received = "";
    socket.write(request);
    await eventually(async () => assert.match(received, answer));
    return answer.exec(received)[1];
  };

  const header = `<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' to='${domain}' version='1.0'>`;
  await exchange(header, /<\/stream:features>/);
  await exchange(`<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>${btoa(`\0${local}\0${password}`)}</auth>`, /<success/);
  await exchange(header, /<\/stream:features>/);
  if (expired) await exchange(`<resume xmlns='urn:xmpp:sm:3' previd='${expired}' h='0'/>`, /<failed/);
  const full = await exchange("<iq type='set' id='bind'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>", /<jid>(.*?)</);
  const id = await exchange("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", /<enabled[^>]* id=['"](.*?)['"]/);
  await exchange("<presence/>", /<presence/);

  return { jid: full, id, bodies: () => received.match(/(?<=<body>)[^<]*/g) ?? [] };
}
