// @ts-nocheck
// The actions and events of the open conversation: its messages, its composer, and calls.

import { effect } from '@preact/signals';
import { callActions, chooseDevice, devicesChanged, showCall } from './call-view.js';
import { Composer } from './compose.js';
import { $, fill, moveFocus, put } from './dom.js';
import { firstUnread } from './first-unread.js';
import { addActions, onRender, perform, render, ui } from './legacy.js';
import { messageActions } from './message-actions.js';
import { MessageList } from './message-list.js';
import { actionsOf, choose, chosenKey } from './message-view.js';
import { spoke } from './notify.js';
import { showPins } from './pin-list.js';
import * as sheets from './sheets.js';
import { showTalk } from './talk.js';
import { tongue, tr } from './texts.js';
import { cardOpen } from './views/card-state.ts';
import { onRoute, openConversation, replaceConversation } from './views/router.ts';
import { currentSession } from './views/session.ts';

ui.spoke = spoke;
const messageList = new MessageList(ui);
let composer;

currentSession.subscribe((s) => {
  if (s) { composer ??= new Composer(ui); return; }
  showCall(null);
  for (const shown of ['.barred', '#talk > header', '.words', '.hello', '.band', '.typing', '.with', '.picker']) fill($(shown), []);
  composer?.files.clear();
});
effect(() => { tongue(); queueMicrotask(() => { if (ui.session?.open) composer.show(); }); });
cardOpen.subscribe(render);
onRender((s) => {
  showCall(s);
  showTalk(s);
  messageList.render();
  showPins(s);
});
onRoute(({ talk, jumping }) => {
  choose('');
  messageList.toEnd(jumping);
  composer.turn();
  put($('.write'), { hidden: !talk }); // what is hidden takes no focus
  if (talk && matchMedia('(pointer: fine)').matches) composer.focus();
});

/** The session's events that concern the open conversation. */
export const talkEvents = {
  composed: (talk) => { if (talk === ui.session.open) messageList.toEnd(); },
  rejected: (text) => sheets.problem(text),
  renamed: (moves) => composer.follow(moves, (talk) => replaceConversation(talk.jid)),
};

/** Opens a conversation at the message with an archive ID. */
export function showMessage(jid, id) {
  if (ui.session.open?.jid !== jid) openConversation(jid, { jumping: true });
  return messageList.jump(id);
}

export function focusComposer() {
  choose('');
  composer.focus();
  render();
}

const messageOf = (el) => {
  const key = el.closest('.msg')?.dataset.key;
  return ui.session.open?.find(key);
};

/** Stops a file. What was to be said about it goes back to where it was written. */
function stop(m) {
  ui.session.uploads.stop(m);
  if (m.about) composer.insert(m.about.text);
}

addActions({
  say: () => composer.send(),
  hurry: () => ui.session.stream.hurry(),
  ...callActions(ui),
  older: () => messageList.extend('older'),
  newer: () => messageList.extend('newer'),
  show: (el) => messageList.jump(el.dataset.id),
  reply: (el) => { composer.answer(messageOf(el)); choose(''); render(); },
  react: (el) => { choose(el.closest('.msg').dataset.key, true); messageList.render(); $('.acts button')?.focus({ preventScroll: true }); },
  edit: (el) => { composer.edit(messageOf(el)); choose(''); render(); },
  ...messageActions(ui),
  'show-pin': (el) => { sheets.closeSheet(); $('.stream').focus(); return messageList.jump(el.dataset.id); },
  retry: (el) => {
    const m = messageOf(el);
    const { open, talks, uploads } = ui.session;
    if (m.blob) uploads.send(m); else talks.retry(open, m);
  },
  drop: (el) => { const m = messageOf(el); if (m.blob) stop(m); else ui.session.talks.drop(ui.session.open, m); },
  stop: (el) => stop(messageOf(el)),
  'first-unread': async () => {
    const talk = ui.session.open, m = talk.backlog && await firstUnread(talk, talk.backlog);
    if (!m || talk !== ui.session?.open) return;
    $('.stream').focus();
    await messageList.jump(m.key);
    talk.backlog = undefined;
    render();
  },
  'dismiss-unread': () => { ui.session.open.backlog = undefined; $('.stream').focus(); render(); },
  latest: () => { messageList.toEnd(); $('.stream').focus(); },
  cancel: () => composer.cancel(),
  'discard-draft': () => { ui.session.talks.draft(ui.session.open, ''); composer.turn(); $('.stream').focus(); render(); },
  mention: (el) => composer.mention(el.dataset.nick),
  emojis: () => composer.emojis(),
  meeting: async () => {
    const { session } = ui, talk = session.open;
    if (ui.startingMeeting) return;
    ui.startingMeeting = true;
    try {
      const url = await session.commands.createMeeting();
      session.talks.say(talk, { text: tr`Join my meeting: ${url}` });
      if (session.open === talk) ui.spoke();
    } catch (error) {
      sheets.problem(error.message, tr`The meeting could not be started`);
    } finally { setTimeout(() => { ui.startingMeeting = false; }, 500); } // a double click posts one link
  },
  format: (el) => composer.format(el.dataset.with),
  formatting: (el) => el.setAttribute('aria-expanded', String($('.formatting').classList.toggle('open'))),
  'insert-link': ({ elements: { label, url } }) => { sheets.closeSheet(); composer.resume(); composer.link(label.value.trim(), url.value.trim()); },
  attach: () => $('#files').click(),
  detach: (el) => composer.detach(Number(el.dataset.n)),
});

document.addEventListener('click', (e) => {
  const msg = e.target.closest('.msg');
  if (msg && !e.target.closest('[data-do], a, audio, video') && getSelection().isCollapsed) { choose(chosenKey() === msg.dataset.key ? '' : msg.dataset.key); render(); }
});
document.addEventListener('close', () => { if (document.activeElement === $('#text')) composer.resume(); }, true);
document.addEventListener('change', (e) => {
  if (e.target.dataset.change === 'call-device') chooseDevice(ui.session, e.target);
  if (e.target.id === 'files') { composer.attach(e.target.files); e.target.value = ''; }
});
let pointer = ''; // where it was last: a pointer that rests is over something new when the page moves, and chooses nothing
document.addEventListener('pointerover', (e) => {
  const at = `${e.screenX} ${e.screenY}`;
  if (e.pointerType !== 'mouse' || !ui.session || at === pointer) return;
  pointer = at;
  const key = e.target.closest('.msg')?.dataset.key ?? (e.target.closest('.stream') ? '' : undefined);
  if (key !== undefined && key !== chosenKey()) { choose(key); render(); }
});

$('.words').addEventListener('keydown', (e) => { if (e.target.matches('.acts button')) moveFocus(e); });
document.addEventListener('keydown', (e) => {
  const s = ui.session;
  if (!s || e.defaultPrevented || $('dialog[open]')) return;
  if (e.target === $('#text') && chosenKey()) { choose(''); render(); }
  const msg = e.target.closest('.msg');
  if (msg && !e.ctrlKey && !e.metaKey && !e.altKey && e.target === msg) {
    const act = { r: 'reply', e: 'react', p: 'pin' }[e.key.toLowerCase()];
    if (actionsOf(s, s.open, messageOf(msg)).some(([name]) => name === act)) { e.preventDefault(); perform(msg, act); }
  }
});
navigator.mediaDevices?.addEventListener('devicechange', () => devicesChanged(ui.session));

// Files can be dropped anywhere: a browser would leave the page for one that misses the conversation.
const dropping = (on) => $('.box').classList.toggle('dropping', on);
document.addEventListener('dragover', (e) => {
  if (!e.dataTransfer.types.includes('Files')) return;
  e.preventDefault();
  const taken = !!ui.session?.open && !!ui.session.services.upload;
  e.dataTransfer.dropEffect = taken ? 'copy' : 'none';
  dropping(taken);
});
document.addEventListener('dragleave', (e) => { if (!e.relatedTarget) dropping(false); });
document.addEventListener('drop', (e) => {
  if (!e.dataTransfer.types.includes('Files')) return;
  e.preventDefault();
  dropping(false);
  if (ui.session?.open && ui.session.services.upload && e.dataTransfer.files.length) composer.attach(e.dataTransfer.files);
});

for (const what of ['load', 'error']) { // of a picture: its sender may not have said how large it is, and it may be gone
  $('.words').addEventListener(what, ({ target }) => {
    const file = target.localName === 'img' && target.closest('.msg') && messageOf(target)?.file;
    if (!file?.url || (what === 'load' && file.width)) return;
    Object.assign(file, what === 'load' ? { width: target.naturalWidth, height: target.naturalHeight } : { lost: true });
    render();
  }, true);
}
setInterval(() => { if (ui.session && (ui.session.away || ui.session.talks.waiting.length)) render(); }, 1000);
