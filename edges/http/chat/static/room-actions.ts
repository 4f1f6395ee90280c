// What the sidebar, the details card and the conversation offer for MUC rooms, group chats and the search.

import { addActions } from './legacy.js';
import { openSearch, toggleSearch } from './views/finder.tsx';
import { joinRoom, leaveRoom, offerToJoin } from './views/join-room.tsx';
import { searchMessages } from './views/message-search.tsx';
import { mount } from './views/mount.tsx';
import { addPeople, newConversation } from './views/new-conversation.tsx';
import { Progress } from './views/progress.tsx';
import { openDirectory } from './views/room-directory.tsx';
import { manageMembers } from './views/room-members.tsx';
import { editTopic, roomSettings } from './views/room-settings.tsx';
import { onRoute } from './views/router.ts';
import { session } from './views/session.ts';
import { manageWebhooks } from './views/webhooks.tsx';

export { toggleSearch };

mount('#progress', Progress);
onRoute(({ unjoined }) => { if (unjoined) offerToJoin(unjoined); });

const open = () => session().open?.jid ?? '';

addActions({
  leap: openSearch,
  'new-conversation': newConversation,
  directory: openDirectory,
  join: ({ dataset }) => joinRoom(dataset.jid, dataset.name),
  refuse: ({ dataset }) => session().rooms.dismissInvitation(dataset.jid),
  'leave-now': ({ dataset }) => session().rooms.leave(dataset.jid),
  'search-here': () => searchMessages({ conversation: open() }),
  'leave-room': () => leaveRoom(open()),
  'room-settings': () => roomSettings(open()),
  members: () => manageMembers(open()),
  topic: () => editTopic(open()),
  invite: () => addPeople(open()),
  webhooks: () => manageWebhooks(open()),
});
