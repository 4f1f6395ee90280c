package backup

import (
	"context"
	"path"
	"slices"

	"muster/internal/fault"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
)

// maxPassphraseTrials limits the other backups on which a passphrase is tried. Each trial derives a key.
const maxPassphraseTrials = 5

// explainLocked returns the error for a backup that a passphrase does not open. If the passphrase opens a backup whose
// link shows another fingerprint, the cause is a change of the passphrase and not damage. With the same fingerprint,
// it is damage.
func (in Input) explainLocked(ctx context.Context, passphrase pki.Secret) error {
	from := in.pool()
	if from == nil {
		return errLocked
	}
	_, catalog, err := backupstore.Inventory(ctx, from)
	own, linked := catalog.BaseOf(path.Base(in.Path))
	if err != nil || !linked {
		return errLocked
	}

	tried := map[uint32]bool{}
	for _, other := range slices.Backward(catalog.Bases) {
		sibling := other.Backup != own.Backup && other.Timeline.Of(own.Timeline.ClusterID())
		if !sibling || tried[other.Passphrase] || len(tried) >= maxPassphraseTrials {
			continue
		}
		tried[other.Passphrase] = true
		if _, err := storedManifest(ctx, from, other.Backup, passphrase); err != nil {
			continue
		}

		if other.Passphrase == own.Passphrase {
			return &fault.Error{Code: fault.Unauthorized, Op: "backup.open", Err: errCorrupt,
				Text: own.Backup + " is damaged or truncated; the passphrase is correct and opens " + other.Backup +
					". Copy the damaged file again, or name an earlier .mbk file and pass --until latest or --until TIME"}
		}

		text := textOlderPassphrase.Text(own.Backup, other.Backup)
		if other.From < own.From {
			text = textNewerPassphrase.Text(own.Backup, other.Backup)
		}
		return &fault.Error{Code: fault.Unauthorized, Op: "backup.open", Text: text, Err: errLocked}
	}
	return errLocked
}

// storedManifest reads only the manifest of a stored backup.
func storedManifest(ctx context.Context, s backupstore.Store, name string, passphrase pki.Secret) (*sealedManifest, error) {
	r, _, err := s.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	defer r.Close()

	o, err := newOpener(r, passphrase)
	if err != nil {
		return nil, err
	}
	return readManifest(o)
}
