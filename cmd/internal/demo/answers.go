package demo

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// topic is a subject that the colleagues recognize in the visitor's messages.
type topic struct {
	words   *regexp.Regexp
	answers []string
}

// anyOf matches a text that contains one of some alternatives as whole words.
func anyOf(alternatives string) *regexp.Regexp {
	return regexp.MustCompile(`(?i)\b(` + alternatives + `)\b`)
}

// topics are tried in this order, until one matches and has an unused answer.
var topics = []topic{
	{anyOf(`still (there|here|with me|online)|are you there|anyone there|you there|get this|hear me|(did|does) (that|this|it) work`), []string{
		"Yes, still here. Your message came through fine.", "Right here, and I haven't missed anything.",
		"Loud and clear!", "I'm here. Go ahead.",
	}},
	{regexp.MustCompile(`(?i)^\W*help\W*$|\bwhat (can|do) (you|i) (do|try|ask)\b`), []string{
		"Ask me about release 4.2, the VPN tickets or lunch, or send me a file. Then kill a node, and write again.",
	}},
	{anyOf(`staging|patch(ed|es)?|(which|what) servers?`), []string{
		"The two staging servers, the ones for customer demos. They're patched and running again.",
	}},
	{anyOf(`kill(ed)?|crash(ed)?|nodes?\d?|failover|outage|cluster`), []string{
		"The chat works fine on my side. The console's overview shows how the nodes are doing.",
		"Your messages are reaching me, so whatever happened, we're still in business.",
		"With three nodes, any one of them can fail. Just don't try two at once 😉",
	}},
	{anyOf(`bots?|robots?|human|real person|simulated|an ai`), []string{
		"You got me: I'm a simulated colleague with a short script. The server between us is real, though.",
		"Simulated, like everyone here except you. We log in as any XMPP client does.",
	}},
	{regexp.MustCompile(`^https://\S+/files/\S+$`), []string{
		"Got the file, thanks. I'll have a look.", "Thanks, I'll go through that one next.", "The file is here. I'll keep it with the others.",
	}},
	{regexp.MustCompile(`(?i)\b(thanks?|thx|cheers|well done|good job|great work)\b[^?]*$`), []string{
		"You're welcome!", "Any time 🙂", "Glad to help.", "My pleasure.",
	}},
	{anyOf(`lunch|hungry|canteen|menu|curry|lasagne`), []string{
		"It's lasagne or chickpea curry today. I'd take the curry.", "Count me in for lunch. Save me a seat?",
		"I hear the line in the canteen is short for once.",
	}},
	{anyOf(`cake`), []string{"There may be a slice left in the kitchen on the second floor. Be quick!"}},
	{anyOf(`coffee|tea|break`), []string{"Good idea ☕ Give me five minutes.", "I never say no to a break."}},
	{undecided, []string{"No hurry, take your time.", "Sure, I'll wait.", "That's fine. Tell me when you know."}},
	{anyOf(`vpn|tickets?|laptops?`), []string{
		"The VPN tickets came down to wrong clocks on the new laptops. The fix is in the knowledge base.",
		"The help desk has nothing else open that's urgent.",
	}},
	{anyOf(`printers?|passwords?|wi-?fi|monitor|keyboard|broken`), []string{
		"I've opened a ticket for that. Somebody from the service desk will come by within the hour.",
		"Please restart it once. If that doesn't help, write again, and whoever is on duty will take over.",
	}},
	{anyOf(`release|4\.2|ship|build|import|translation|notes|blockers?`), []string{
		"4.2 is in good shape: the import is fixed, the translation is in, and the build is green.",
		"The upgrade from 4.1 is tested too, so I see nothing against Thursday.",
		"The draft of the release notes has the details. It's in the Release 4.2 room.",
	}},
	{anyOf(`call|meet|meeting|talk|minutes?`), []string{
		"Chat suits me better right now. What's on your mind?", "Put something in my calendar, and I'll be there.",
		"Could we do that tomorrow? My calendar is wide open then.",
	}},
	{anyOf(`how are you|how's it going|how is it going|what's up`), []string{
		"Very well, thanks! Busy, but the good kind.", "Can't complain. It's been a productive day.", "Good, and better once 4.2 is out.",
	}},
	{anyOf(`bye|goodbye|see you|good night`), []string{"See you later!", "Bye, Alice 👋", "Talk soon."}},
	{regexp.MustCompile(`(?i)^\W*(@\pL+( \pL+)?\W+)?(hi|hello|hey|(good )?(morning|afternoon|evening))\b(\W+\pL+){0,2}\W*$`), []string{
		"Hi Alice! What can I do for you?", "Hello, Alice 👋 How is your day going?", "Hey! Good to hear from you.",
		"Hi there. What's new?", "Hello! I was just about to write to you.",
	}},
	{regexp.MustCompile(`\?`), []string{
		"Good question. I don't know offhand, but I'll find out.", "I'd have to check. Can I get back to you on that?",
		"I'm not sure, to be honest. I'll ask around.", "Let me look into that before I tell you something wrong.",
	}},
}

// acknowledgments answer anything.
var acknowledgments = []string{
	"Got it, thanks for letting me know.", "Understood.", "Okay, I've made a note of that.", "Thanks, I'll keep that in mind.",
	"All right, leave it with me.", "Noted. I'll tell you if anything comes up.",
}

// declinedCall follows a colleague's rejection of a call.
const declinedCall = "Sorry, I can't take calls: I'm a simulated colleague, and have no voice. Write to me instead."

// excuses precede the first answer of a colleague who is engaged.
var excuses = map[string]string{inMeeting: "I'm in the meeting, so just briefly.", onPhone: "I'm still on the phone, so just briefly."}

// lastResort ends a conversation in which a colleague has used up the acknowledgments.
const lastResort = "That arrived, but I'm a simulated colleague and have run out of lines. The others have more to say."

// script chooses the colleagues' answers. It prefers those that no colleague has given, and only lastResort comes twice
// from the same one. It is safe for concurrent use.
type script struct {
	mu     sync.Mutex
	used   map[string]bool // sentences
	usedBy map[saying]bool
}

// saying is a sentence of a colleague.
type saying struct {
	who  person
	text string
}

// remember marks what a colleague has written, such as in an earlier run.
func (s *script) remember(who person, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mark(who, text)
}

func (s *script) mark(who person, text string) {
	if s.used == nil {
		s.used, s.usedBy = map[string]bool{}, map[saying]bool{}
	}
	for sentence := range strings.SplitSeq(text, "\n") {
		s.used[sentence] = true
		s.usedBy[saying{who, sentence}] = true
	}
}

// answer returns a colleague's answer to the visitor. where is a room's localpart, or "" for their chat.
func (s *script) answer(who person, where, text string) string {
	s.mu.Lock()
	defer s.mu.Unlock()

	answer := s.choose(who, where, strings.ReplaceAll(strings.TrimSpace(text), "’", "'"))
	if excuse := excuses[who.engaged]; excuse != "" && !s.used[excuse] {
		answer = excuse + "\n" + answer
	}

	s.mark(who, answer)
	return answer
}

func (s *script) choose(who person, where, text string) string {
	for _, d := range decisions {
		if d.who != who.local() || d.where != where {
			continue
		}
		if answer, found := d.reaction(text, s.used); found {
			return answer
		}
	}

	for _, t := range topics {
		if !t.words.MatchString(text) {
			continue
		}
		if answer, found := s.unused(who, t.answers); found {
			return answer
		}
	}

	if answer, found := s.unused(who, acknowledgments); found {
		return answer
	}
	return lastResort
}

// unused returns an answer that no colleague has given, or else one that this colleague has not.
func (s *script) unused(who person, answers []string) (answer string, found bool) {
	i := slices.IndexFunc(answers, func(a string) bool { return !s.used[a] })
	if i < 0 {
		i = slices.IndexFunc(answers, func(a string) bool { return !s.usedBy[saying{who, a}] })
	}
	if i < 0 {
		return "", false
	}
	return answers[i], true
}

// answersInRoom reports whether a colleague answers the visitor's message in a room. Those whom she names do; otherwise
// the author of the message that she replies to, or else the host.
func answersInRoom(who person, in room, text, repliedNick string) bool {
	named := false
	for _, p := range colleagues {
		if in.has(p) && anyOf(p.firstName()).MatchString(text) {
			if p == who {
				return true
			}
			named = true
		}
	}
	if named {
		return false
	}

	if author, ok := colleagueNamed(repliedNick); ok && in.has(author) {
		return author == who
	}
	return who.local() == in.host
}
