package demo

import (
	"fmt"
	"regexp"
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

// decision is how a colleague takes the visitor's answer to a question of the history.
type decision struct {
	who, where string // localparts; where is a room's, or "" for the chat with her
	topic
}

var (
	no  = regexp.MustCompile(`(?i)^\W*(@\pL+( \pL+)?\W+)?(no|nope)($|[,.!])|\b(not (yet|on|this|thursday)|don'?t (ship|tell|promise)|(let's|please) wait|postpone|next week)\b`)
	yes = regexp.MustCompile(`(?i)\b(yes|yep|yeah|sure|ok|okay|go ahead|ship it|agreed|sounds good|thursday (is fine|works))\b[^?]*$|👍`)
)

// decisions lists the cases of each question in the order in which they are tried. Only one of them is ever answered.
var decisions = []decision{
	{"bob", "release", topic{no, []string{"Understood, we'll hold the release until you give the word."}}},
	{"bob", "release", topic{yes, []string{"Great, Thursday it is. I'll tag the release and let support know 🚀"}}},
	{"carol", "", topic{no, []string{"All right, I won't promise them a date yet."}}},
	{"carol", "", topic{yes, []string{"I've told them, and they're delighted. Thank you!"}}},
	{"emma", "", topic{anyOf(`both`), []string{"Both it is. I'll find a headline with room for two."}}},
	{"emma", "", topic{anyOf(`import|faster|first|former`), []string{"The import it is. “From 4 minutes to 9 seconds” makes a good headline."}}},
	{"emma", "", topic{anyOf(`german|translation|second|latter`), []string{"German first, then. Our customers in Hamburg will love that."}}},
}

// topics are tried in this order, until one matches and has an unused answer.
var topics = []topic{
	{anyOf(`still (there|here|with me|online)|are you there|anyone there|you there|get this|hear me`), []string{
		"Yes, still here. Your message came through fine.", "Right here, and I haven't missed anything.",
		"Loud and clear!", "I'm here. Go ahead.",
	}},
	{anyOf(`kill(ed)?|crash(ed)?|nodes?\d?|failover|outage|cluster|servers?`), []string{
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
	{anyOf(`coffee|tea|cake|break`), []string{
		"Good idea ☕ Give me five minutes.", "There may be some lemon cake left on the second floor.", "I never say no to a break.",
	}},
	{anyOf(`vpn|tickets?|laptops?`), []string{
		"The VPN tickets came down to wrong clocks on the new laptops. The fix is in the knowledge base.",
		"The help desk has nothing else open that's urgent.",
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

// excuses precede the first answer of a colleague who is engaged.
var excuses = map[string]string{inMeeting: "I'm in the meeting, so just briefly.", onPhone: "I'm still on the phone, so just briefly."}

// script chooses the colleagues' answers, and none of them twice. It is safe for concurrent use.
type script struct {
	mu   sync.Mutex
	used map[string]bool // sentences
}

// remember marks what a colleague has written, such as in an earlier run.
func (s *script) remember(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, part := range strings.Split(text, "\n") {
		s.take(part)
	}
}

// take marks a sentence as used, and reports whether it was new.
func (s *script) take(text string) bool {
	if s.used == nil {
		s.used = map[string]bool{}
	}
	fresh := !s.used[text]
	s.used[text] = true
	return fresh
}

// answer returns a colleague's answer to the visitor. where is a room's localpart, or "" for their chat.
func (s *script) answer(who person, where, text string) string {
	s.mu.Lock()
	defer s.mu.Unlock()

	answer := s.choose(who, where, strings.ReplaceAll(strings.TrimSpace(text), "’", "'"))
	if excuse := excuses[who.engaged]; excuse != "" && s.take(excuse) {
		return excuse + "\n" + answer
	}
	return answer
}

func (s *script) choose(who person, where, text string) string {
	candidates := s.decide(who, where, text)
	for _, t := range topics {
		if t.words.MatchString(text) {
			candidates = append(candidates, t.answers...)
		}
	}

	for _, answer := range append(candidates, acknowledgments...) {
		if s.take(answer) {
			return answer
		}
	}

	for n := 1; ; n++ {
		if answer := fmt.Sprintf("That's number %d on the list of things that we'll get back to you about.", n); s.take(answer) {
			return answer
		}
	}
}

// decide returns the answers to a decision, unless the visitor has made that decision before.
func (s *script) decide(who person, where, text string) (answers []string) {
	for _, d := range decisions {
		switch {
		case d.who != who.local() || d.where != where:
		case s.used[d.answers[0]]:
			return nil
		case answers == nil && d.words.MatchString(text):
			answers = []string{d.answers[0]}
		}
	}
	return answers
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
