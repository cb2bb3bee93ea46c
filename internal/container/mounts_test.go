package container

import (
	"strings"
	"testing"
)

const root = "612 540 0:61 / / ro,relatime master:1 - overlay overlay rw,lowerdir=/l\n"

func TestTransient(t *testing.T) {
	on := func(source, point, fileSystem string) string {
		return "620 612 8:1 " + source + " " + point + " rw,relatime - " + fileSystem + " /dev/sda1 rw\n"
	}
	named := on("/var/lib/docker/volumes/postroad/_data", Data, "ext4")
	for _, c := range []struct{ name, mounts, want string }{
		{"named volume", root + named, ""},
		{"folder of the host", root + on("/srv/mail", Data, "xfs"), ""},
		{"volume for the spool alone", root + on("/", Data+"/spool", "ext4"), ""},
		{"volume further up", root + on("/", "/var/lib", "ext4"), ""},
		{"no /proc", "", ""},
		{"no volume", root, "on no volume"},
		{"volume for etcd alone", root + on("/", Data+"-etcd", "ext4"), "on no volume"},
		{"tmpfs over a volume", root + named + on("/", Data, "tmpfs"), "in memory"},
		{"anonymous", root + on("/docker/volumes/"+strings.Repeat("3f", 32)+"/_data", Data, "ext4"), "on an anonymous volume"},
		{"emptyDir", root + on("/var/lib/kubelet/pods/1/volumes/kubernetes.io~empty-dir/data", Data, "ext4"), "on an emptyDir volume"},
	} {
		if got := ParseMounts(c.mounts).Transient(Data + "/spool"); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestKernelsMountsAreRead(t *testing.T) {
	if all := ReadMounts(); !all.Has("/proc") || all.Has("/proc/self") {
		t.Errorf("got %v", all)
	}
}

func FuzzParseMounts(f *testing.F) {
	f.Add(root)
	f.Fuzz(func(t *testing.T, text string) {
		all := ParseMounts(text)
		all.Transient(Data)
		if len(all) > strings.Count(text, " - ") {
			t.Errorf("%q gives %v", text, all)
		}
	})
}
