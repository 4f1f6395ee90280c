package console

import (
	"context"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/operation"
)

// overviewCatchUpTime is how long the overview waits for the latest state, which never comes without a quorum.
const overviewCatchUpTime = 100 * time.Millisecond

type recommendationsPage struct {
	Open, Dismissed []adminapi.Recommendation
	Employees       bool // the page lists that group
}

func (q *request) recommendations(ctx context.Context, employees bool) (page recommendationsPage, err error) {
	list := adminapi.OpRecommendationList
	if page.Employees = employees; employees {
		list = adminapi.OpRecommendationEmployees
	}

	all, err := list.Do(ctx, q.c.o.Executor, operation.None{})
	for _, r := range all {
		if r.Dismissed {
			page.Dismissed = append(page.Dismissed, r)
		} else {
			page.Open = append(page.Open, r)
		}
	}
	return page, err
}

// addRecommendations gives the overview its line for the recommendations, and a pending raise.
func (q *request) addRecommendations(to *overviewPage) {
	ctx, cancel := context.WithTimeout(q.Context(), overviewCatchUpTime)
	defer cancel()
	all, err := q.recommendations(ctx, false)

	line := system{Name: "recommendations", Icon: "ok", Text: q.texts.say("recommend.noneopen"), URL: Root + "recommendations"}
	if err != nil {
		line.Icon, line.Text = "unknown", q.texts.say("checklist.unknown")
	} else if len(all.Open) > 0 {
		line.Icon, line.Text = "info", q.texts.count("checklist.left", len(all.Open))
		to.RaisePending = all.Open[0].Raise
	}
	to.Systems = append(to.Systems, line)
}

func showRecommendations(q *request) error { return q.showRecommendations(false) }

func showEmployeeRecommendations(q *request) error { return q.showRecommendations(true) }

func (q *request) showRecommendations(employees bool) error {
	page, err := q.recommendations(q.Context(), employees)
	if err != nil {
		return err
	}
	return q.page("recommendations", page)
}

func changeRecommendations(o operation.Declaration[adminapi.ChooseRecommendations, adminapi.Done]) func(*request) error {
	return func(q *request) error {
		if err := q.ParseForm(); err != nil {
			return err
		}

		show, path := showRecommendations, "recommendations"
		if q.PostForm.Has("employees") {
			show, path = showEmployeeRecommendations, "recommendations/employees"
		}

		in := adminapi.ChooseRecommendations{Body: adminapi.RecommendationNames{Names: q.PostForm["name"]}}
		if _, err := execute(q, o, in); err != nil {
			return q.again(show, err)
		}
		return q.done(Root+path, "recommend.saved")
	}
}
