package doctor

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/postroad/postroad/internal/syntax"
)

// FolderFillsDisk is the code of the check of the folders that can outgrow their disk.
const FolderFillsDisk = "folder-fills-disk"

// The check is not Cheap, because it may have to list millions of files.
var folderFillsDiskCheck = Check{Code: FolderFillsDisk, Area: Host, Limit: LongestLimit, Passed: "No folder of the node is filling its disk.",
	Impact: Endangers, Title: "a folder is filling its disk",
	Explanation: "Some folders can outgrow their disk: badmail, `filtered`, `pickup`, `replay`, `spool/quarantine`, mailboxes, drop folders, " +
		"tracking and protocol logs. The check warns when less than a quarter of a disk's usable space or inodes is left, and these folders " +
		"take more than is left. The free space that the node needs to accept mail does not count as usable. " +
		"Only `doctor` and a Channel run this check, so with Prometheus alone, watch the free space of these disks."}

// Capacity is the space or the inodes of one disk.
type Capacity struct {
	// Inodes says that the numbers count files, and not bytes.
	Inodes      bool
	Total, Free int64
	// Reserve is how much must stay free for the node to accept mail.
	Reserve int64
}

// FolderUse is how much of a [Capacity] a folder takes.
type FolderUse struct {
	Path string
	Used int64
}

func (c Capacity) left() int64 { return max(c.Free-c.Reserve, 0) }

// Low reports whether the folders on the disk need to be measured.
func (c Capacity) Low() bool { return c.left() < (c.Total-c.Reserve)/4 }

// Judge names the largest of the folders, if together they fill the disk. Small folders are not blamed for other programs' files.
func (c Capacity) Judge(folders []FolderUse) []Finding {
	var used int64
	for _, f := range folders {
		used += f.Used
	}
	if !c.Low() || used <= max(c.left(), c.Total/20) {
		return nil
	}
	largest := slices.MaxFunc(folders, func(a, b FolderUse) int { return cmp.Compare(a.Used, b.Used) })
	amount := func(n int64) string { return syntax.RoundSize(n) }
	if c.Inodes {
		amount = func(n int64) string { return syntax.Count(n, "inode") }
	}
	text := fmt.Sprintf("The folder takes at least %s, and its disk has only %s free.", amount(largest.Used), amount(c.Free))
	if c.Reserve > 0 {
		text += " The node refuses mail below " + amount(c.Reserve) + "."
	}
	return []Finding{fillsDisk(largest.Path, text, c.Inodes)}
}

// TooManyFiles is the finding for a folder on a [Capacity.Low] disk whose files could not be counted in time.
func TooManyFiles(folder string) Finding {
	return fillsDisk(folder, "Less than a quarter of the disk is left, and the folder's files could not be counted in time.", false)
}

func fillsDisk(folder, text string, inodes bool) Finding {
	du := "du -xh"
	if inodes {
		du = "du -x --inodes"
	}
	const fix = "Move or delete the files that are no longer needed, or enlarge the disk. " +
		"For logs, lower tracking.maxSize of the Organization or protocolLog.keep of the VirtualServer instead."
	return Finding{Code: FolderFillsDisk, Result: Warn, Object: folder, Text: text, Cure: fix,
		Paste: du + " --max-depth=1 " + shellWord(folder), InImage: advise(fix, "The disk is that of the container's volume.")}
}
