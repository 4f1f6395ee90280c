package scale

import (
	"context"
	"time"
)

// largeGroupUsers returns the number of idle users that the large-group phase logs in.
func (o Options) largeGroupUsers() int { return o.LargeGroup + o.LargeGroup/10 }

// largeGroup measures logins without the chat: of users outside a large shared roster group, then of its first tenth,
// who find few members online, and of its last tenth, who find most.
func (r *run) largeGroup(ctx context.Context) (err error) {
	defer r.chatters.pauseChat(true)()
	tenth := r.LargeGroup / 10
	if err := r.createGroup(ctx, "Division", r.idle[tenth:r.largeGroupUsers()]); err != nil {
		return err
	}
	if err := r.observe(ctx, time.Second); err != nil {
		return err
	}
	r.last, err = r.read(ctx)
	step := func(name string, users int) {
		if err == nil {
			err = r.measure(ctx, name, min(r.Settle, time.Second), func(ctx context.Context) error { return r.loginIdle(ctx, users, 1) })
		}
	}
	step("outside group", tenth)
	step("group 0-10%", tenth)
	step("group 10-90%", r.LargeGroup-2*tenth)
	step("group 90-100%", tenth)
	return err
}
