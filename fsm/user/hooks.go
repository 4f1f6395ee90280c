package user

import "muster/fsm"

// Hook is a callback of another module that runs in the transaction that changes a user.
type Hook = func(tx *fsm.Tx, user string) error

// Hooks holds other modules' callbacks for each user event; fsm.Module describes them. They run in order, in the
// transaction that causes the event.
type Hooks struct {
	Create, Disable, Purging, Deleting, Delete, Depart []Hook
	Revoke                                             []fsm.RevokeHook
	Rename, Retain, Restore, MoveMessages              []fsm.RenameHook

	RenamingContact, Shelve []fsm.RenameHook
	RenameContact           []fsm.ContactHook
	DeleteContact           []fsm.DeletionHook
	Directory               fsm.PeerDirectory // nil without the module of peer clusters
}

// HooksOf collects the callbacks that the given modules define for user events, in the order of the arguments.
func HooksOf(modules ...fsm.Module) (h Hooks) {
	for _, m := range modules {
		h.Create = with(h.Create, m.UserCreated)
		h.Disable = with(h.Disable, m.UserDisabled)
		h.Purging = with(h.Purging, m.UserPurging)
		h.Deleting = with(h.Deleting, m.UserDeleting)
		h.Delete = with(h.Delete, m.UserDeleted)
		h.Depart = with(h.Depart, m.UserDeparted, m.UserDeleted)
		h.Rename = with(h.Rename, m.UserRenamed)
		h.Retain = with(h.Retain, m.UserRetained, m.UserRenamed)
		h.Restore = with(h.Restore, m.UserRestored, m.UserRenamed)
		h.MoveMessages = with(h.MoveMessages, m.MessagesSetAside)
		h.Revoke = with(h.Revoke, m.UserRevoked)
		h.RenamingContact = with(h.RenamingContact, m.ContactRenaming)
		h.RenameContact = with(h.RenameContact, m.ContactRenamed)
		h.DeleteContact = with(h.DeleteContact, m.ContactDeleted)
		h.Shelve = with(h.Shelve, m.RightsShelved)
		if m.PeerDirectory != nil {
			h.Directory = m.PeerDirectory
		}
	}
	return h
}

type anyHook interface {
	Hook | fsm.RenameHook | fsm.RevokeHook | fsm.ContactHook | fsm.DeletionHook
}

// with appends the first of the choices that is not nil.
func with[H anyHook](hooks []H, choices ...H) []H {
	for _, fn := range choices {
		if fn != nil {
			return append(hooks, fn)
		}
	}
	return hooks
}

func run(tx *fsm.Tx, name string, hooks []Hook) error {
	for _, fn := range hooks {
		if err := fn(tx, name); err != nil {
			return err
		}
	}
	return nil
}

func runRename(tx *fsm.Tx, from, to string, hooks []fsm.RenameHook) error {
	for _, fn := range hooks {
		if err := fn(tx, from, to); err != nil {
			return err
		}
	}
	return nil
}
