package user_test

import (
	"bytes"
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"muster/fsm"
	"muster/fsm/user"
	"muster/fsm/user/userpb"
	"muster/internal/fault"
)

// firstRelease returns the protobuf descriptors of the first release, in which Verifier has four fields.
func firstRelease(t *testing.T) protoreflect.MessageDescriptors {
	t.Helper()
	file := protodesc.ToFileDescriptorProto(userpb.File_fsm_user_userpb_user_proto)
	for _, m := range file.MessageType {
		if m.GetName() == "Verifier" {
			m.Field = append([]*descriptorpb.FieldDescriptorProto(nil), m.Field[:4]...)
		}
	}
	old, err := protodesc.NewFile(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	return old.Messages()
}

func retained() user.Retained {
	return user.Retained{Sessions: true, Resource: "desk", Tokens: [2][]byte{bytes.Repeat([]byte{8}, 32), bytes.Repeat([]byte{9}, 20)}}
}

func prepared(size int) user.Verifier {
	v := verifier(size)
	v.PreparedStoredKey, v.PreparedServerKey = bytes.Repeat([]byte{6}, size), bytes.Repeat([]byte{7}, size)
	return v
}

// TestRowsOfMixedReleases checks that the first release and this one write the same row for a new password. The first
// release knows fewer Verifier fields, but copies each verifier whole from the entry to the row.
func TestRowsOfMixedReleases(t *testing.T) {
	r := rig(t)
	e := user.PasswordEntryRetaining("alice@example.com", prepared(32), prepared(20), retained())
	r.Must(user.CreateEntry(user.User{Name: "alice@example.com", IM: true}), e)
	row, _ := user.Table.Bytes().Get(r.M, []byte("alice@example.com"))

	old := firstRelease(t)
	body, theirs := dynamicpb.NewMessage(old.ByName("Password")), dynamicpb.NewMessage(old.ByName("UserRow"))
	if err := proto.Unmarshal(e.Body, body); err != nil {
		t.Fatal(err)
	}
	if err := proto.Unmarshal(row, theirs); err != nil {
		t.Fatal(err)
	}
	for _, name := range []protoreflect.Name{"sha256", "sha1"} {
		v := body.Get(body.Descriptor().Fields().ByName(name))
		theirs.Set(theirs.Descriptor().Fields().ByName(name), v)
	}
	if got := fsm.Encode(theirs); !bytes.Equal(got, row) {
		t.Errorf("the first release writes\n%x\nthis one\n%x", got, row)
	}
}

func TestPasswordChangeRetainsSessionsAndTokens(t *testing.T) {
	r := rig(t)
	const alice = "alice@example.com"
	get := func() user.User { u, _ := user.Get(r.M, alice); return u }
	r.Must(user.CreateEntry(user.User{Name: alice, SHA256: verifier(32), SHA1: verifier(20)}))
	if want := [2][]byte{verifier(32).StoredKey, verifier(20).StoredKey}; !reflect.DeepEqual(get().TokenKeys(), want) {
		t.Error("tokens do not derive from the password")
	}
	before := get()
	r.Must(user.PasswordEntryRetaining(alice, verifier(32), verifier(20), retained()))
	if u := get(); !reflect.DeepEqual(u.Retained, retained()) || !reflect.DeepEqual(u.TokenKeys(), retained().Tokens) {
		t.Errorf("kept %+v", u.Retained)
	}
	r.Refused(user.CompleteEntry(before, prepared(32), prepared(20)), fault.Stale)
	r.Must(user.CompleteEntry(get(), prepared(32), prepared(20)))
	if u := get(); !reflect.DeepEqual(u.Retained, retained()) || !reflect.DeepEqual(u.SHA256, prepared(32)) || !reflect.DeepEqual(u.SHA1, prepared(20)) {
		t.Errorf("completed: %+v, keeps %+v", u, u.Retained)
	}
	r.Must(user.PasswordEntry(alice, verifier(32), verifier(20)))
	if !reflect.DeepEqual(get().Retained, user.Retained{}) {
		t.Errorf("the next password keeps %+v", get().Retained)
	}
}
