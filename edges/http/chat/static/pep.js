// Publishes to the account's PEP nodes (XEP-0163).

import { form, ns, xml } from './xml.js';

/**
 * @param {{set: (payload: unknown) => Promise<Element>}} stream
 * @param {string} node
 * @param {string} id
 * @param {unknown} content
 * @param {Record<string, string>} required publish options
 * @param {Record<string, string>} preferred options that are omitted if another client has configured the node differently
 */
export function publishItem(stream, node, id, content, required, preferred) {
  /** @param {Record<string, string>} options */
  const send = (options) => stream.set(xml`<pubsub xmlns='${ns.pubsub}'><publish node='${node}'><item id='${id}'>${content}</item></publish>${
    Object.keys(options).length > 0 && xml`<publish-options>${form(ns.publishOptions, options)}</publish-options>`}</pubsub>`);
  return send({ ...required, ...preferred }).catch((error) => {
    if (error.condition !== 'conflict') throw error;
    return send(required);
  });
}
