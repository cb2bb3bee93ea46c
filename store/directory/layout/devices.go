package layout

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// AllowDevice plans a new device. A device that has the name already gets the further addresses,
// and the other fields that are given.
func (l Layout) AllowDevice(name string, given *directoryv1.Device) (e Edit, err error) {
	if o, err := l.Find(directory.KindDevice, name); err == nil {
		e.change(o, func(o *directory.Object) {
			d := o.GetDevice()
			d.Owner, d.Note = cmp.Or(given.Owner, d.Owner), cmp.Or(given.Note, d.Note)
			for _, address := range given.Addresses {
				if !slices.Contains(d.Addresses, address) {
					d.Addresses = append(d.Addresses, address)
				}
			}
			if len(given.VirtualServers) > 0 {
				d.VirtualServers = given.VirtualServers
			}
		})
		return e, nil
	}
	if len(given.VirtualServers) == 0 {
		if err := l.takesAllDevices(); err != nil {
			return e, err
		}
	}
	e.Put = []*directory.Object{{
		Metadata: metadata(directory.KindDevice, directory.TrimKind(directory.KindDevice, name)), Spec: &directoryv1.Object_Device{Device: given},
	}}
	return e, nil
}

// extendDevices lets the devices that name a virtual server relay at its copy too, as its relay networks do.
func (l Layout) extendDevices(e *Edit, model, copied string) {
	for _, o := range l.After(*e).Of(directory.KindDevice) {
		if slices.Contains(o.GetDevice().GetVirtualServers(), model) {
			e.Put = slices.DeleteFunc(e.Put, func(planned *directory.Object) bool { return planned == o })
			e.change(o, func(o *directory.Object) { o.GetDevice().VirtualServers = append(o.GetDevice().VirtualServers, copied) })
		}
	}
}

// releaseDevices takes the virtual servers that an edit deletes out of the devices' lists. The last name
// stays, because an empty list has another meaning.
func (l Layout) releaseDevices(e *Edit) {
	gone := namesOf(Layout(e.Delete).Of(directory.KindVirtualServer))
	for _, o := range l.Of(directory.KindDevice) {
		rest := slices.DeleteFunc(slices.Clone(o.GetDevice().GetVirtualServers()), func(name string) bool { return slices.Contains(gone, name) })
		if len(rest) > 0 {
			e.change(o, func(o *directory.Object) { o.GetDevice().VirtualServers = rest })
		}
	}
}

// takesAllDevices returns an error unless some virtual server takes a device that names none.
func (l Layout) takesAllDevices() error {
	var others []string
	for _, o := range l.Of(directory.KindVirtualServer) {
		v := directory.WithPreset(o.GetVirtualServer())
		if on, _ := l.Find(directory.KindServer, v.GetServer()); directory.TakesAllDevices(v, on.GetServer()) {
			return nil
		}
		if directory.WhyNoDevices(v) == "" {
			others = append(others, nameOf(o))
		}
	}
	if len(others) == 0 {
		return errors.New("no virtual server can take devices; add one that needs no sign-in")
	}
	return fmt.Errorf("no virtual server is meant for devices alone; choose where the device may relay with --virtual-server, among %s",
		strings.Join(others, ", "))
}
