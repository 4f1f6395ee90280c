package backups

import "testing"

func TestPrivateTmp(t *testing.T) {
	const mounts = `1 0 254:0 / / rw - ext4 /dev/vda rw
2 1 0:40 / /tmp rw - tmpfs tmpfs rw
3 1 254:0 /var/tmp/systemd-private-0f-muster.service-Ab/tmp /var/tmp rw - ext4 /dev/vda rw
`
	for dir, want := range map[string]bool{"/var/tmp": true, "/var/tmp/b": true, "/var/tmp2": false, "/tmp/b": false} {
		if inPrivateTmp(mounts, dir) != want {
			t.Errorf("%s must be private: %v", dir, want)
		}
	}
}
