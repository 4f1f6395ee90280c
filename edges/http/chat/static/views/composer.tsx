// The form in which the user writes a conversation's next message.

import { signal } from '@preact/signals';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { size } from '../format.ts';
import { formatOfShortcut } from '../formats.ts';
import { continueList, inCodeBlock } from '../formatting.js';
import { findMentions } from '../mentions.js';
import { authorName } from '../message-facts.ts';
import { shortName } from '../names.js';
import { isComposing } from './ime.ts';
import { postMeeting } from './meeting-link.ts';
import { spoke } from './notify.ts';
import { permitted } from '../owner.js';
import { pastedText } from '../paste.js';
import { summary } from '../summary.ts';
import { tr } from '../texts.ts';
import { ns } from '../xml.js';
import { action } from './dialog.tsx';
import { pickEmoji } from './emoji-picker.tsx';
import { dropping } from './file-drop.ts';
import { confirmGroupMentions, groupMentionHint } from './group-mentions.ts';
import { Icon, Strokes, Tool } from './icon.tsx';
import { MentionPicker, useMentionPicker } from './mention-picker.tsx';
import { fieldOf, type MessageField } from './message-field.ts';
import { selection, windowOf } from './message-window.ts';
import { OutsiderNotice } from './outsider-notice.tsx';
import { RecipientNotice } from './recipient-notice.tsx';
import type { Conversation, Session } from '../model.d.ts';
import { applyFormat, Toolbar } from './toolbar.tsx';

interface Props { s: Session, talk: Conversation }

/** On a phone, a button opens the toolbar. */
const toolbarOpen = signal(false);

function Typing({ talk }: { talk: Conversation }) {
  const names = [...talk.typing.values()].filter((t) => t.until > Date.now()).map((t) => shortName(t.name));
  const text = names.length > 2 ? tr`Several users are typing` : names.length > 1 ? tr`${names[0]} and ${names[1]} are typing` : tr`${names[0]} is typing`;
  return <p class="typing" role="status">{names.length > 0 && <><Strokes />{text}</>}</p>;
}

function cancel(field: MessageField) {
  const editing = !!field.composition.edit.value;
  field.composition.cancel();
  if (editing) field.focus(); else field.focus(field.selectionStart, field.selectionEnd);
}

/** The reply or edit in progress, and the attachments. */
function Context({ s, talk, field }: Props & { field: MessageField }) {
  const { composition } = field, reply = composition.reply.value, edit = composition.edit.value, attachments = composition.attachments.value;
  const replyText = reply && (reply.mine ? tr`Reply to yourself: ${summary(reply)}` : tr`Reply to ${authorName(s, talk, reply)}: ${summary(reply)}`);
  return (
    <ul class="with row" hidden={!reply && !edit && !attachments.length}>
      {(reply || edit) && (
        <li data-key="about">
          <Icon name={edit ? 'pen' : 'reply'} />
          <span class="clip">{edit ? tr`Editing your message` : replyText}</span>
          <Tool icon="close" label={edit ? tr`Cancel editing` : tr`Cancel reply`} data-do="cancel" onClick={action(() => cancel(field))} />
        </li>
      )}
      {attachments.map((attachment) => {
        const { file, preview, tooLarge } = attachment;
        const detach = () => { composition.detach(attachment); field.focus(field.selectionStart, field.selectionEnd); };
        return (
          <li key={attachment} class={tooLarge ? 'bad' : undefined}>
            {tooLarge ? <Icon name="bad" /> : preview ? <img src={preview} alt="" /> : <Icon name="report" />}
            <span class="clip">{file.name} <small>{tooLarge ? tr`exceeds the size limit of ${size(s.services.upload?.max)}` : size(file.size)}</small></span>
            <Tool icon="close" label={tr`Remove ${file.name}`} data-do="detach" onClick={action(detach)} />
          </li>
        );
      })}
    </ul>
  );
}

function hint({ s, talk }: Props, field: MessageField): string | null {
  const room = s.rooms.at(talk.jid), { value } = field;
  if (room?.here && !permitted(room, 'mentionAll') && /@(?:all|here)/i.test(value) && findMentions(value, []).length > 0) {
    return tr`You cannot use @all or @here in this room. They will notify nobody.`;
  }
  const groups = room && groupMentionHint(s, talk, value);
  if (groups) return groups;
  if (field.composition.asks.value && !field.composition.edit.value) return tr`Readers are asked to acknowledge this message.`;
  return inCodeBlock({ value, selectionStart: field.cursor.value.at, selectionEnd: 0 }) ? tr`In a code block, Enter starts a new line and Ctrl+Enter sends.` : null;
}

function MeetingButton({ s, talk }: Props) {
  const starting = useRef(false);
  const start = async () => {
    if (starting.current) return;
    starting.current = true;
    try {
      await postMeeting(s, talk);
      if (s.open === talk) spoke();
    } finally {
      setTimeout(() => { starting.current = false; }, 500); // a double click posts one link
    }
  };
  return (
    <Tool id="meeting" icon="meeting" label={tr`Start a meeting`} data-do="meeting" hidden={!s.commands.offers('meeting.start')}
      onClick={action(start, tr`The meeting could not be started`)} />
  );
}

/** Returns whether it has taken the clipboard's content. Plain text is left to the browser. */
function paste(field: MessageField, data: DataTransfer): boolean {
  const plain = data.getData('text/plain'), { composition } = field;
  const text = pastedText({ plain, html: data.getData('text/html'), fileNames: [...data.files].map((f) => f.name) });
  if (!text && data.files.length && composition.s.services.upload) {
    composition.attach(data.files);
    return true;
  }
  if (!text || text === plain || inCodeBlock(field)) return false;
  const { value, selectionStart, selectionEnd } = field; // blocks need lines of their own
  const before = /^(?:```|> |• |\d+\. )/.test(text) && (value[selectionStart - 1] ?? '\n') !== '\n';
  field.insert(`${before ? '\n' : ''}${text}${text.endsWith('```') && value[selectionEnd] !== '\n' ? '\n' : ''}`);
  return true;
}

export function Composer({ s, talk, hidden }: Props & { hidden: boolean }) {
  const field = fieldOf(s, talk), { composition } = field, picker = useMentionPicker(s, talk, field);
  const textarea = useRef<HTMLTextAreaElement>(null), chooser = useRef<HTMLInputElement>(null);
  const label = tr`Message ${s.name(talk.jid)}`;

  useLayoutEffect(() => {
    const dialogClosed = () => { if (field.focused) field.resume(); };
    field.mount(textarea.current);
    document.addEventListener('close', dialogClosed, true);
    return () => { field.mount(null); document.removeEventListener('close', dialogClosed, true); };
  }, [field]);

  function send() {
    if (!composition.sendable) return;
    confirmGroupMentions(s, talk, field.value, (confirmed) => {
      composition.send(confirmed);
      field.stopSuggesting();
      spoke();
    });
  }

  /** Returns what a key does, unless it is left to the browser. */
  function command(e: KeyboardEvent): (() => void) | undefined {
    const format = formatOfShortcut(e), plain = !e.shiftKey && !e.altKey && !e.ctrlKey && !e.metaKey;
    const replying = !!(composition.reply.value || composition.edit.value);
    if (format) return () => applyFormat(field, format);
    if (picker.selected) {
      if (plain && (e.key === 'ArrowDown' || e.key === 'ArrowUp')) return () => picker.move(e.key === 'ArrowDown' ? 1 : -1);
      if (plain && (e.key === 'Enter' || e.key === 'Tab')) return () => picker.pick(picker.selected);
      if (e.key === 'Escape') return () => field.stopSuggesting();
    }
    // A touch keyboard has no Shift+Enter, so its Enter starts a new line.
    if (e.key === 'Enter' && (e.ctrlKey || e.metaKey || (plain && !matchMedia('(pointer: coarse)').matches && !inCodeBlock(field)))) return send;
    if (e.key === 'Tab' && e.shiftKey && !replying && !composition.attachments.value.length) return () => windowOf(s, talk).focus();
    if (e.key === 'Escape' && replying) return () => cancel(field);
    if (e.key !== 'ArrowUp' || field.value || e.altKey) return undefined;
    const last = talk.messages.findLast((m) => m.mine && !m.gone && !m.notice && !m.forwarded && m.text);
    return last && (() => { composition.startEdit(last); field.focus(); });
  }

  function keyDown(e: KeyboardEvent) {
    const run = !isComposing(e) && command(e);
    selection.value = undefined;
    if (run) action(run)(e);
  }

  function beforeInput(e: InputEvent) {
    const edit = e.inputType === 'insertLineBreak' && e.cancelable && continueList(field);
    if (edit) { e.preventDefault(); field.apply(edit); }
  }

  function chosen(input: HTMLInputElement) {
    composition.attach(input.files ?? []);
    input.value = '';
    field.focus();
  }

  const moved = () => field.moved(!!picker.selected);
  const keepKeyboardOpen = (e: MouseEvent) => { if ((e.target as Element).closest('button, .picker')) e.preventDefault(); };

  return (
    <form class="write" id="write" hidden={hidden} onSubmit={action(send)}>
      <Typing talk={talk} />
      <div class={dropping.value ? 'box dropping' : 'box'} onMouseDown={keepKeyboardOpen}>
        <MentionPicker s={s} talk={talk} picker={picker} />
        <RecipientNotice s={s} talk={talk} />
        {talk.room && <OutsiderNotice s={s} talk={talk} text={picker.selected ? '' : field.value} />}
        <Context s={s} talk={talk} field={field} />
        <p class="compose-hint" role="status">{hint({ s, talk }, field)}</p>
        <div>
          <textarea ref={textarea} id="text" rows={1} value={field.value} placeholder={label} aria-label={label}
            aria-autocomplete="list" aria-controls="mentions" aria-activedescendant={picker.selected && `mention-${picker.index}`}
            onInput={() => field.typed()} onBeforeInput={beforeInput} onKeyDown={keyDown} onKeyUp={moved} onClick={moved} onBlur={() => field.blurred()}
            onPaste={(e) => { if (e.clipboardData && paste(field, e.clipboardData)) e.preventDefault(); }} />
          <Tool id="attach" icon="clip" label={tr`Attach a file`} data-do="attach" hidden={!s.services.upload} onClick={action(() => chooser.current?.click())} />
          <Tool class="emoji" icon="smile" label={tr`Emoji`} data-do="emojis" aria-haspopup="dialog"
            onClick={action(() => pickEmoji(s, (emoji) => { field.resume(); field.insert(emoji); }))} />
          <MeetingButton s={s} talk={talk} />
          {s.rooms.at(talk.jid)?.features?.has(ns.acknowledge) && !composition.edit.value && (
            <Tool icon="check" label={tr`Ask for acknowledgement`} data-do="ask-acknowledgement" aria-pressed={composition.asks.value}
              onClick={action(() => { composition.asks.value = !composition.asks.value; })} />
          )}
          <Tool icon="format" label={tr`Formatting`} data-do="formatting" aria-expanded={toolbarOpen.value} onClick={action(() => { toolbarOpen.value = !toolbarOpen.value; })} />
          <div class={toolbarOpen.value ? 'formatting open' : 'formatting'}><Toolbar field={field} /></div>
          <Tool class="send" type="submit" icon="send" label={tr`Send`} title={tr`Send (Enter)`} disabled={!composition.sendable} />
        </div>
      </div>
      <input ref={chooser} type="file" id="files" multiple hidden aria-label={tr`Files to send`} onChange={(e) => chosen(e.currentTarget)} />
    </form>
  );
}
