import { isAlias, isExternal } from '../names.js';
import { spoke } from './notify.ts';
import { isPhone } from '../phone-numbers.ts';
import { tr } from '../texts.ts';
import { callFromDeskPhone, offerCall, telURL } from './call-number.tsx';
import { CardButton, ChatButtons, Files } from './card-parts.tsx';
import { ContactDialog } from './contact-dialogs.tsx';
import { confirmAction, openDialog } from './dialog.tsx';
import { Face } from './face.tsx';
import { searchFor } from './finder.tsx';
import { Icon } from './icon.tsx';
import { confirmBlock } from './person.tsx';
import { useSession } from './session.ts';
import type { Conversation, Presence } from '../model.d.ts';

interface VCard { title?: string, department?: string, phones?: { number: string, cell: boolean }[], mails?: string[] }

function Availability({ jid, state }: { jid: string, state: Presence }) {
  const { people } = useSession(), awaited = people.awaited.has(jid);

  function toggle() {
    spoke();
    return people.awaited.toggle(jid);
  }

  return (
    <section class="reach" data-key="presence">
      <h3>{state.line}</h3>
      {state.told && <p>{tr`Composed from clients, phones, calendar and manual status.`}</p>}
      {state.look !== 'free' && (
        <CardButton name="await" icon={awaited ? 'check' : 'bell'} data-jid={jid} aria-pressed={awaited} run={toggle}>{awaited ? tr`You will be notified` : tr`Notify me when available`}</CardButton>
      )}
    </section>
  );
}

function ContactDetails({ jid, card: { department, phones = [], mails = [] } }: { jid: string, card: VCard }) {
  const s = useSession();
  return (
    <section aria-labelledby="ways">
      <h3 id="ways">{tr`Contact details`}</h3>
      <ul class="ways">
        {phones.map(({ number, cell }) => (
          <li>
            <a href={telURL(number)} onClick={offerCall(s, number, s.name(jid))}><Icon name="phone" /><span>{cell ? tr`Mobile phone` : tr`Phone`}</span><small>{number}</small></a>
            {s.commands.offers('callcontrol.call') && (
              <CardButton name="desk-call" icon="phone" data-number={number} aria-label={tr`Call from my desk phone: ${number}`} run={() => callFromDeskPhone(s, number)}>{tr`Call from my desk phone`}</CardButton>
            )}
          </li>
        ))}
        {mails.map((mail) => <li><a href={`mailto:${mail}`}><Icon name="mail" /><span class="clip">{mail}</span></a></li>)}
        {!mails.includes(jid) && <li><span><Icon name="tally" /><span class="clip">{jid}</span></span></li>}
      </ul>
      {department && !isExternal(jid) && <CardButton name="department" icon="people" run={() => searchFor(department)}>{tr`Colleagues in ${department}`}</CardButton>}
    </section>
  );
}

function RosterButtons({ jid }: { jid: string }) {
  const s = useSession(), entry = s.people.roster.get(jid), blocked = s.blocking.entry(jid);
  const contact = entry && !s.people.onlyWatches(jid), addable = !contact || (entry.subscription === 'none' && !entry.ask);
  const approved = 'autoApprove' in document.documentElement.dataset && !isExternal(jid); // presence.auto_approve
  const remove = () => confirmAction({
    title: tr`Remove ${s.name(jid)} from your contacts?`,
    text: approved ? tr`They can still see your presence. Only Block hides it. The message history is kept.`
      : tr`You will no longer see each other’s presence. The message history is kept.`,
    label: tr`Remove from contacts`,
    name: 'unfriend-now',
    run: () => s.people.remove(jid),
  });
  return <>
    {addable && <CardButton name="add" icon="plus" data-jid={jid} run={() => s.people.add(jid)}>{contact ? tr`Request presence` : tr`Add to contacts`}</CardButton>}
    {entry && !contact && !approved && <CardButton name="stop-sharing" data-jid={jid} run={() => s.people.decline(jid)}>{tr`Stop sharing my presence`}</CardButton>}
    {contact ? <>
      <CardButton name="edit-contact" icon="pen" data-jid={jid} run={() => openDialog(<ContactDialog jid={jid} />)}>{tr`Edit name and groups`}</CardButton>
      <CardButton name="unfriend" data-jid={jid} run={remove}>{tr`Remove from contacts`}</CardButton>
    </> : !approved && <p class="note">{tr`Once ${s.name(jid)} accepts, you see each other’s presence.`}</p>}
    {s.blocking.supported && (blocked
      ? <CardButton name="unblock" data-jid={blocked} run={() => s.blocking.set(blocked, false)}>{tr`Unblock`}</CardButton>
      : <CardButton name="block" icon="dnd" data-jid={jid} run={() => confirmBlock(s, jid)}>{tr`Block`}</CardButton>)}
  </>;
}

export function UserCard({ talk }: { talk: Conversation }) {
  const s = useSession(), { jid } = talk;
  const name = s.name(jid), phone = isPhone(jid), card: VCard = (!phone && s.people.card(jid)) || {}, state = s.people.state(jid);
  return <>
    <header class="who">
      <Face jid={jid} name={name} picture={s.people.picture(jid)} class="large" />
      <div><h2>{name}</h2>{card.title && <p>{card.title}</p>}</div>
    </header>
    {state && <Availability jid={jid} state={state} />}
    {!phone && <ContactDetails jid={jid} card={card} />}
    <Files talk={talk} />
    {!isAlias(jid) && <><section><ChatButtons jid={jid} names={['favorite', 'mute']} /></section>{!phone && jid !== s.me && <section><RosterButtons jid={jid} /></section>}</>}
  </>;
}
