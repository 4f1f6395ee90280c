// Every control of the web chat is either tested by chat-actions.mjs or listed here, so that a new action cannot be left out.

import { readFileSync, readdirSync } from "node:fs";

const views = new URL("../../edges/http/chat/static/views/", import.meta.url);
const naming = /(?:data-do="|<(?:CardButton|Answer) name="|\bname(?::| =) '|\b(?:button|command)\(')([a-z-]+)|'([a-z-]+-now)'/g;

/** They open, read or choose something in the page, and change nothing on the server. */
const local = `absence add-people all-files allow attach block cancel card chat-menu close close-finder close-picture delete-room detach detect-idle devices
  dial-pad directory discard-draft dismiss dismiss-alert-banner edit-contact edit-group emojis end-login end-other-logins erase format formatting forward
  duties duty-next forward-to go guide hurry insert-link install installation invite latest leap leave-room logins make-room members mention mentions message-link microphone
  moderate more-mentions more-results more-rooms new-conversation occupants on-phone password pick pins presence quiet-hours react react-any reactors reload
  reload-now remove-member retract revoke-webhook room-settings saved search search-again search-here search-on search-stop settings shortcuts show show-pin
  show-saved stay-active test-alert theme to to-mention to-unread toggle-group topic unfriend view webhooks
  announcement-settings ask-acknowledgement broadcast department group-card missing show-request
  delete-personal edit-personal personal-directory`;

/** They need a service or a state of their own, and are not taken through a cut network. The key is the script for their feature. */
const elsewhere = {
  "chat-calls": "call-answer call-answer-video call-back call-dismiss call-end call-free call-video call-voice",
  "chat-group-calls": "group-answer group-answer-video group-decline group-dismiss group-join group-leave group-meeting group-video group-voice",
  "chat-links": "handle-links",
  "chat-softphone": "call-complete call-swap connect-calls consult dial voicemail",
  "chat-webhooks": "create-webhook revoke-webhook-now",
  "chat-sending": "drop retry",
  "chat-departments": "export-missing",
  "chat-reading": "read-all",
  "chat-compose": "meeting",
  "chat-basics": "desk-call enter log-out log-out-now",
};

/** They call the same function as a tested control. */
const variants = "await-free invite-mentioned join-with-password new-group-chat read-everything seize stop unblock-listed unpin";

/** @type {(tested: string[]) => string[]} Returns the controls that are neither tested nor listed. */
export function unaccounted(tested) {
  const known = new Set([...tested, ...[local, variants, ...Object.values(elsewhere)].flatMap((names) => names.split(/\s+/))]);
  const found = readdirSync(views).flatMap((file) => [...readFileSync(new URL(file, views), "utf8").matchAll(naming)].map((match) => match[1] ?? match[2]));
  return [...new Set(found)].filter((name) => !known.has(name));
}
