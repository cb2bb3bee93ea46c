package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Block is the block of a client on all nodes that have answered.
type Block struct {
	Name        string   `json:"name"`
	Networks    []string `json:"networks,omitempty"`
	Account     string   `json:"account,omitempty"`
	By          string   `json:"by"`
	Reason      string   `json:"reason"`
	SinceUnixMs int64    `json:"since_unix_ms,string"`
	Messages    int64    `json:"messages,string"`
	// MissingOn names the nodes that send the client's mail, because they lack the block.
	MissingOn []string `json:"missing_on,omitempty"`
	// Outdated says that the device has addresses which the block lacks.
	Outdated bool `json:"outdated,omitempty"`
}

// BlocksOfQueues returns the blocks in a list of queues.
func BlocksOfQueues(m *queuev1.ListResponse) []Block {
	return joinBlocks(m.GetBlocks(), sortedKeys(m.GetStored()))
}

// BlocksOfDevices returns the blocks in a list of devices.
func BlocksOfDevices(m *trackingv1.ListDevicesResponse) []Block {
	return joinBlocks(m.GetBlocks(), m.GetNodes())
}

// joinBlocks sums up the blocks of some nodes by name. The earliest block of a name gives the author and the reason.
func joinBlocks(list []*queuev1.ClientBlock, nodes []string) (blocks []Block) {
	list = slices.SortedFunc(slices.Values(list), func(a, b *queuev1.ClientBlock) int { return cmp.Compare(a.GetSinceUnixMs(), b.GetSinceUnixMs()) })
	for _, one := range list {
		i := slices.IndexFunc(blocks, func(b Block) bool { return strings.EqualFold(b.Name, one.GetName()) })
		if i < 0 {
			i = len(blocks)
			blocks = append(blocks, Block{Name: one.GetName(), By: one.GetBy(), Reason: one.GetReason(), SinceUnixMs: one.GetSinceUnixMs(),
				MissingOn: slices.Clone(nodes)})
		}
		b := &blocks[i]
		b.Networks = slices.Compact(slices.Sorted(slices.Values(slices.Concat(b.Networks, one.GetNetworks()))))
		b.Account = cmp.Or(b.Account, one.GetAccount())
		b.Messages += one.GetMessages()
		b.Outdated = b.Outdated || one.GetOutdated()
		b.MissingOn = slices.DeleteFunc(b.MissingOn, func(node string) bool { return node == one.GetNode() && !one.GetInherited() })
	}
	return blocks
}

// String says who has blocked the client, why, and how much mail is held.
func (b Block) String() string {
	return fmt.Sprintf("%s is blocked%s (%s held)", b.Name, frozenBy(b.By, b.Reason), syntax.Count(b.Messages, "message"))
}

// Gap says which mail of the client is still sent. It is empty if the block is complete.
func (b Block) Gap() string {
	switch {
	case len(b.MissingOn) > 0:
		return b.Name + " is not blocked on " + Some(b.MissingOn, ", ")
	case b.Outdated:
		return b.Name + " has new addresses that are not blocked"
	}
	return ""
}

// blockRemarks returns a warning for each incomplete block, and the names of all blocks.
func (w Waiting) blockRemarks() (gaps []Remark, names []string) {
	for _, b := range w.Blocks {
		names = append(names, b.Name)
		if gap := b.Gap(); gap != "" {
			gaps = append(gaps, Remark{Warning, "client " + gap, "/devices"})
		}
	}
	return gaps, names
}

// statusOfBlocks describes as many blocks as `status` has room for, incomplete ones first.
func (w Waiting) statusOfBlocks() (text string) {
	const most = 2
	blocks := slices.SortedStableFunc(slices.Values(w.Blocks), func(a, b Block) int { return cmp.Compare(b.Gap(), a.Gap()) })
	for _, line := range BlockLines(blocks[:min(len(blocks), most)]) {
		text += Wrap("", OneLine(line))
	}
	if len(blocks) > most {
		text += "'postroadctl device list' shows all blocks.\n"
	}
	return text
}

// BlockLines describes blocks for the command line, each with the commands that fix its gap.
func BlockLines(blocks []Block) (lines []string) {
	for _, b := range blocks {
		lines = append(lines, b.String())
		if gap := b.Gap(); gap != "" {
			lines = append(lines, fmt.Sprintf("%s. Run `%s` again, or end the block with `%s`.",
				gap, BlockCommand(b.Name, b.Account != "" && b.Networks == nil, b.Reason), UnblockCommand(b.Name)))
		}
	}
	return lines
}

// BlockCommand returns the command that blocks a client.
func BlockCommand(name string, isAccount bool, reason string) string {
	flags := "--reason " + syntax.ShellWord(reason)
	if isAccount {
		flags = "--account " + flags
	}
	return syntax.CommandOn("postroadctl device block", name, flags)
}

// UnblockCommand returns the command that ends a block.
func UnblockCommand(name string) string { return syntax.CommandOn("postroadctl device unblock", name) }

// BlockFilter selects the blocked mail of one client.
func BlockFilter(client *queuev1.ClientBlock) string {
	var terms []string
	for _, n := range client.GetNetworks() {
		terms = append(terms, "client = "+n)
	}
	if client.GetAccount() != "" {
		terms = append(terms, fmt.Sprintf("account = %q", client.GetAccount()))
	}
	if len(terms) == 1 {
		return "hold = block and " + terms[0]
	}
	return "hold = block and (" + strings.Join(terms, " or ") + ")"
}

// BlockTable has a row for each block.
func BlockTable(blocks []Block, now time.Time) Table {
	t := NewTable("BLOCKED", "COVERS", "HELD", "SINCE", "BY", "REASON")
	for _, b := range blocks {
		t.Add(b.Name, blockCovers(b.Networks, b.Account), Thousands(b.Messages), Ago(b.SinceUnixMs/1000, now), Dash(b.By), b.Reason)
	}
	return t
}

func blockCovers(networks []string, account string) string {
	var parts []string
	for _, n := range networks {
		if strings.Contains(n, ":") {
			parts = append(parts, strings.TrimSuffix(n, "/128"))
		} else {
			parts = append(parts, strings.TrimSuffix(n, "/32"))
		}
	}
	if account != "" {
		parts = slices.Insert(parts, 0, "account "+account)
	}
	return Few(parts)
}

// BlockOutcome words the answer to a block or an unblock: a headline, and a line for each node.
func BlockOutcome(req *queuev1.BlockClientRequest, m *queuev1.BlockClientResponse) (headline string, nodes []string) {
	client, done, had := m.GetClient(), 0, 0
	var others []string
	for _, r := range m.GetResults() {
		nodes = append(nodes, r.GetNode()+": "+blockResult(req, r))
		others = append(others, r.GetOtherBlocks()...)
		if r.GetError() == "" {
			done++
		}
		if r.GetWasBlocked() {
			had++
		}
	}
	on, is := syntax.Count(done, "node"), " is "
	if total := len(m.GetResults()) + len(m.GetMissing()); done < total {
		on = fmt.Sprintf("%d of %s", done, syntax.Count(total, "node"))
	}
	if req.GetDryRun() {
		is = " would be "
	}
	if !req.GetUnblock() {
		if covers := blockCovers(client.GetNetworks(), client.GetAccount()); covers != client.GetName() {
			is = aside(covers) + is
		}
		return client.GetName() + is + "blocked on " + on + ".", nodes
	}
	headline = client.GetName() + is + "unblocked on " + on + "."
	if had == 0 {
		headline = "No block has the name " + client.GetName() + " on " + on + "."
	}
	if others = slices.Compact(slices.Sorted(slices.Values(others))); len(others) > 0 {
		headline += " Still blocked: " + Some(others, ", ") + "."
	}
	return headline, nodes
}

func blockResult(req *queuev1.BlockClientRequest, r *queuev1.BlockClientResult) string {
	text := syntax.Count(r.GetMessages(), "message")
	switch {
	case r.GetError() != "":
		return "failed: " + r.GetError()
	case req.GetUnblock() && !r.GetWasBlocked():
		return "was not blocked"
	case req.GetUnblock() && r.GetStillBlocked() > 0:
		return fmt.Sprintf("%s released; another block holds %d more", text, r.GetStillBlocked())
	case req.GetUnblock():
		return text + " released"
	case r.GetInFlight() > 0:
		return fmt.Sprintf("%s held; %d in transfer, and held only if deferred", text, r.GetInFlight())
	}
	return text + " held"
}
