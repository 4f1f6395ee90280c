package state

import "muster/fsm"

// userLinks associates keys with one user each. The links follow the user's renames and end with the account.
type userLinks[K any] struct {
	users *fsm.Table[K, string] // → bare JID; empty once that user is deleted
	keys  *fsm.Table[userLink[K], fsm.None]
}

type userLink[K any] struct {
	User string
	Key  K
}

func newUserLinks[K any](name string) userLinks[K] {
	return userLinks[K]{
		fsm.NewTable[K, string](name, fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(GroupChatsSince),
		fsm.NewTable[userLink[K], fsm.None](name+"-by-user", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(GroupChatsSince),
	}
}

func (l userLinks[K]) put(tx *fsm.Tx, key K, user string) {
	l.delete(tx, key)
	l.users.Put(tx, key, user)
	if user != "" {
		l.keys.Add(tx, userLink[K]{user, key})
	}
}

func (l userLinks[K]) delete(tx *fsm.Tx, key K) {
	if user, ok := l.users.Get(tx, key); ok {
		l.users.Delete(tx, key)
		l.keys.Delete(tx, userLink[K]{user, key})
	}
}

// move links a user's keys to another JID, or to none.
func (l userLinks[K]) move(tx *fsm.Tx, from, to string) {
	for link := range l.keys.Keys(tx, from) {
		l.put(tx, link.Key, to)
	}
}
