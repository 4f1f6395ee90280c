package state

import "muster/fsm"

// userLinks associates keys with one user each. The links follow the user's renames and end with the account.
type userLinks struct {
	users fsm.AnyTable // key → bare JID; empty once that user is deleted
	keys  fsm.AnyTable // bare JID, key → empty
}

func newUserLinks(name string) userLinks {
	links := fsm.NewTable[[]byte, []byte](name, fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(GroupChatsSince)
	return userLinks{links, fsm.NewTable[[]byte, []byte](name+"-by-user", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(GroupChatsSince)}
}

func (l userLinks) get(r fsm.Reader, key []byte) (user string, ok bool) {
	value, ok := r.Get(l.users, key)
	return string(value), ok
}

func (l userLinks) put(tx *fsm.Tx, key []byte, user string) {
	l.delete(tx, key)
	if tx.Put(l.users, key, []byte(user)); user != "" {
		tx.Put(l.keys, append(fsm.Prefix(user), key...), nil)
	}
}

func (l userLinks) delete(tx *fsm.Tx, key []byte) {
	if user, ok := l.get(tx, key); ok {
		tx.Delete(l.users, key)
		tx.Delete(l.keys, append(fsm.Prefix(user), key...))
	}
}

// move links a user's keys to another JID, or to none.
func (l userLinks) move(tx *fsm.Tx, from, to string) {
	for _, key := range fsm.Keys(tx, l.keys, fsm.Prefix(from)) {
		l.put(tx, key[len(from)+1:], to)
	}
}
