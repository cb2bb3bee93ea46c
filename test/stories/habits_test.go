package stories

import (
	"math/rand/v2"
	"strings"
	"time"
)

// habit is a behaviour that makes a healthy host look as if it were failing.
type habit struct {
	name          string
	draw          func(*host, *rand.Rand) rule
	badRecipients []string
}

var habits = []habit{
	{name: "runs postscreen", draw: delays(atGreeting, 5, 6*time.Second, 6*time.Second)},
	{name: "waits for a reverse lookup", draw: delays(atGreeting, 1, 10*time.Second, 20*time.Second)},
	{name: "scans some mail slowly", draw: delays(atDot, 30, 5*time.Second, 30*time.Second)},
	{name: "scans all mail slowly", draw: delays(atDot, 1, 5*time.Second, 30*time.Second)},
	{name: "limits connections", draw: limitsConnections},
	{name: "has one bad server in its pool", draw: failsOnce},
	{
		name: "tarpits unknown recipients", badRecipients: []string{"nobody@example.net"},
		draw: refuses(atRcpt, "nobody@", 5*time.Second, "550 5.1.1 User unknown"),
	},
	{
		name: "defers domains with broken DNS", badRecipients: []string{"pat@broken.example", "sam@broken2.example"},
		draw: refuses(atRcpt, "@broken", 0, "450 4.1.2 Recipient address rejected: Domain not found", "451 4.3.0 Temporary lookup failure"),
	},
	{
		name: "defers messages that upset its filter", badRecipients: []string{"odd@example.net", "odd@example.org"},
		draw: refuses(atDot, "odd@", 0, "451 4.3.0 Error: queue file write error", "451 4.7.1 Service unavailable - try again later"),
	},
}

func delays(where stage, oneIn int, least, most time.Duration) func(*host, *rand.Rand) rule {
	return func(_ *host, random *rand.Rand) rule {
		return func(at stage, _ string) reaction {
			if at != where || random.IntN(oneIn) > 0 {
				return reaction{}
			}
			return reaction{wait: least + time.Duration(random.Int64N(int64(most-least)+1))}
		}
	}
}

func refuses(where stage, text string, wait time.Duration, replies ...string) func(*host, *rand.Rand) rule {
	return func(_ *host, random *rand.Rand) rule {
		reply := pick(random, replies...)
		return func(at stage, about string) reaction {
			if at != where || !strings.Contains(about, text) {
				return reaction{}
			}
			return reaction{wait: wait, reply: reply}
		}
	}
}

func limitsConnections(h *host, random *rand.Rand) rule {
	limit := 2 + random.Int64N(4)
	excess := pick(random, reaction{reply: "421 4.7.0 Error: too many connections"}, reaction{wait: 30 * time.Second})
	return func(at stage, _ string) reaction {
		if at != atGreeting || h.connections.Load() <= limit {
			return reaction{}
		}
		return excess
	}
}

// failsOnce lets several messages pass between two errors, because errors in a row are a real failure.
func failsOnce(_ *host, random *rand.Rand) rule {
	var next stage
	passing := 0
	return func(at stage, _ string) reaction {
		if next == "" {
			next, passing = pick(random, atGreeting, atHello, atMail, atRcpt, atDot), 10+random.IntN(40)
		}
		if at == atDot {
			passing--
		}
		if at != next || passing > 0 {
			return reaction{}
		}
		next = ""
		if at == atGreeting || at == atHello {
			return reaction{reply: pick(random, "421 4.3.2 Service not available", "421 4.7.0 Try again later")}
		}
		return reaction{reply: pick(random, "421 4.4.2 Connection dropped", "451 4.7.0 Temporary server error", "451 4.3.0 Internal error",
			"452 4.3.1 Insufficient system resources", "451 Local error in processing")}
	}
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }
