import './page.mjs';
import { offlineSession, rendered } from './render.mjs';

import assert from 'node:assert/strict';
import { test } from 'node:test';

import { MessageSearch } from '../static/message-search.ts';
import { searchMessages } from '../static/views/message-search.tsx';
import { ns, parse } from '../static/xml.js';

const ben = 'ben@example.test', carla = 'carla@example.test', desk = 'desk@conference.example.test', vault = 'vault@conference.example.test';

const chat = (time, from = ben) => ({ sid: `c${time}`, time, el: parse(`<message xmlns='${ns.client}' type='chat' from='${from}/pc' to='me@example.test'><body>invoice ${time}</body></message>`) });
const post = (time, author = ben, text = 'invoice') => ({
  sid: `r${time}`, time,
  el: parse(`<message xmlns='${ns.client}' type='groupchat' from='${desk}/Namesake'><body>${text} ${time}</body><x xmlns='${ns.mucUser}'><item jid='${author}'/></x></message>`),
});
const times = (count, step, first) => Array.from({ length: count }, (_, i) => first + i * step);

/** A session whose archives are lists, oldest first, or functions that answer a query. The key '' is the user's own. */
function sessionWith(archives) {
  const s = offlineSession(), queries = [];
  for (const jid of Object.keys(archives).filter(Boolean)) s.rooms.all.set(jid, { jid, nick: 'Me', people: new Map() });
  s.archive.page = async (query) => {
    queries.push(query);
    const source = archives[query.room ?? ''], all = typeof source === 'function' ? await source(query) : source;
    const end = query.before ? all.findIndex((r) => r.sid === query.before) : all.length, results = all.slice(Math.max(0, end - query.max), end);
    return { results, first: results[0]?.sid ?? '', complete: end <= query.max };
  };
  return { s, queries };
}

test('pages of 50 are merged by time, and reach every match once', async () => {
  const own = times(70, 2, 1000), room = times(120, 3, 1);
  const { s, queries } = sessionWith({ '': own.map((t) => chat(t)), [desk]: room.map((t) => post(t)) });
  const search = new MessageSearch(s, { words: 'invoice' }), expected = [...own, ...room].sort((a, b) => b - a);
  for (const count of [50, 100, 150, 190]) {
    assert(search.hasMore);
    await search.more();
    assert.deepEqual(search.hits.map((hit) => hit.time), expected.slice(0, count));
    if (count === 50) assert.equal(queries.length, 2);
  }
  assert(!search.hasMore);
});

test('an archive that fails or hangs hides no other, and can be searched again', async () => {
  let answer;
  const { s } = sessionWith({ [vault]: () => new Promise(() => {}), [desk]: () => answer ?? Promise.reject(new Error('forbidden')), '': [chat(5)] });
  const hanging = new MessageSearch(s, { words: 'invoice' });
  void hanging.more();
  await rendered();
  assert.deepEqual([hanging.hits.length, hanging.failed, hanging.busy], [1, [desk], true]);
  s.rooms.all.delete(vault);
  const search = new MessageSearch(s, { words: 'invoice' });
  await search.more();
  answer = [post(7)];
  await search.retry();
  assert.deepEqual([search.hits.map((hit) => hit.time), search.failed], [[7, 5], []]);
});

test('the sender of a room\'s message is told by JID, not by nickname', async () => {
  const { s, queries } = sessionWith({ '': [chat(1, carla)], [desk]: [post(2, ben), post(3, carla)] });
  const search = new MessageSearch(s, { words: 'invoice', sender: carla });
  await search.more();
  assert.deepEqual([search.hits.map((hit) => hit.time), queries.map((q) => q.person)], [[3, 1], [carla, undefined]]);
});

test('an archive without full-text search is filtered by the page', async () => {
  const refusal = Object.assign(new Error(), { condition: 'feature-not-implemented' });
  const { s } = sessionWith({ [desk]: ({ text }) => (text ? Promise.reject(refusal) : [post(1), post(2, ben, 'lunch')]) });
  const search = new MessageSearch(s, { words: 'INVOICE', conversation: desk });
  await search.more();
  assert.deepEqual([search.hits.map((hit) => hit.time), search.failed], [[1], []]);
});

test('the conversation and the dates are fields of the MAM query', () => {
  const s = offlineSession();
  s.stream.id = () => 'q';
  void new MessageSearch(s, { words: 'invoice', conversation: ben, start: Date.UTC(2026, 0, 1), end: Date.UTC(2026, 0, 2) - 1 }).more();
  assert.match(s.stream.sent.join(), /'with'><value>ben@example.test<.*'start'><value>2026-01-01T00:00:00.000Z<.*'end'><value>2026-01-01T23:59:59.999Z</);
});

test('the members of a room that was never opened are offered as senders', async () => {
  const { s } = sessionWith({ '': [], [desk]: [] });
  s.rooms.at(desk).here = true;
  s.talks.get(desk, true);
  const requested = new Promise((resolve) => {
    s.stream.get = async () => {
      resolve();
      return parse(`<iq><query xmlns='${ns.mucAdmin}'><item affiliation='member' jid='${carla}'/></query></iq>`);
    };
  });

  searchMessages();
  await requested;
  await rendered();
  await rendered();

  assert(document.querySelector(`[name=sender] [value='${carla}']`));
});

/** An archive with one match, behind pages without any. A page's ID is its time. */
function sparseArchive(s, pages, onPage) {
  s.archive.page = async ({ before, text }) => {
    const at = before ? Number(before) : pages;
    if (!text) return { results: [chat(at)] };

    onPage(at);
    return { results: at === 1 ? [chat(1)] : [], first: String(at - 1), complete: at === 1 };
  };
}

test('a search continues by itself, reports its progress, and resumes after a stop', async () => {
  const s = offlineSession(), search = new MessageSearch(s, { words: 'invoice' }), read = [];
  sparseArchive(s, 500, (at) => {
    read.push(at);
    if (at === 300) search.stop();
  });

  await search.more();
  await rendered();
  assert.deepEqual([read.at(-1), search.reached, search.busy, search.hasMore], [300, 299, false, true]);

  await search.more();
  assert.deepEqual([read.length, search.hits.length, search.hasMore], [500, 1, false]);
});

test('files are found by name and listed, but not by their host', async () => {
  const url = `https://files.example.org/k/${encodeURIComponent('报价单.txt')}`, file = chat(2);
  file.el = parse(`<message xmlns='${ns.client}' type='chat' from='${ben}'><body>${url}</body><x xmlns='${ns.oob}'><url>${url}</url></x></message>`);
  const { s } = sessionWith({ '': [chat(1), file] });

  for (const [criteria, count] of [[{ words: '报价' }, 1], [{ words: '', files: true }, 1], [{ words: url }, 1], [{ words: 'example' }, 0]]) {
    const search = new MessageSearch(s, criteria);
    await search.more();
    assert.deepEqual(search.hits.map((hit) => hit.text), Array(count).fill('报价单.txt'));
  }
});
