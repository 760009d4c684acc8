package answers

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

func TestQuestionsWaitInOrderAndNoVisitorTakesAllSlots_M5(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, positions := &answerQueue{slots: 2}, make([]atomic.Int32, 5+maxWaitingPerUser)
		var leave []context.CancelFunc
		ask := func(user string) {
			ctx, cancel := context.WithCancel(t.Context())
			position := &positions[len(leave)]
			leave = append(leave, cancel)
			go func() {
				if release, err := q.acquire(
					ctx,
					"acme",
					user,
					func(p int) error { position.Store(int32(p)); return nil },
				); err == nil {
					position.Store(0)
					<-ctx.Done()
					release()
				}
				position.Store(-1)
			}()
			synctest.Wait()
		}
		expect := func(want string) {
			t.Helper()
			time.Sleep(positionInterval)
			synctest.Wait()

			var got [5]int32
			for i := range got {
				got[i] = positions[i].Load()
			}
			if fmt.Sprint(got) != want {
				t.Fatalf("positions %v, want %s", got, want)
			}
		}
		for _, user := range []string{"ada", "ada", "bob", "eve", ""} {
			ask(user)
		}
		expect("[0 1 0 2 3]")
		leave[2]()
		expect("[0 1 -1 0 2]")
		leave[1]()
		expect("[0 -1 -1 0 1]")
		for range maxWaitingPerUser {
			ask("ada")
		}
		for user, want := range map[string]time.Duration{"ada": 0, "bob": silentWait} {
			start := time.Now()
			if _, err := q.acquire(
				t.Context(),
				"acme",
				user,
				nil,
			); !apierror.Is(err, apierror.ReasonAnswersBusy) ||
				time.Since(start) != want {
				t.Errorf("%s: %v after %s", user, err, time.Since(start))
			}
		}
		for _, cancel := range leave {
			cancel()
		}
		if synctest.Wait(); len(q.tenants) > 0 {
			t.Errorf("left in the queue: %v", q.tenants)
		}
	})
}

func TestATeamThatAsksAtOnceGetsAllAnswers_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const people, answerTime = 12, 8 * time.Second
		q := &answerQueue{slots: 4}

		var questions sync.WaitGroup
		for i := range people {
			questions.Go(func() {
				release, err := q.acquire(t.Context(), "acme", fmt.Sprint("user", i), nil)
				if err != nil {
					t.Error(err)
					return
				}
				time.Sleep(answerTime)
				release()
			})
		}
		questions.Wait()
	})
}
