package layout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/store/directory"
)

// RenameGroup gives a routing group another name, there and in every object that names the group. The edit deletes nothing by
// itself, so it is one transaction: see [directory.Rename]. Connectors and virtual servers keep their own names.
func (l Layout) RenameGroup(group, name string) (Edit, error) {
	g, err := l.Find(directory.KindRoutingGroup, group)
	if err != nil {
		return Edit{}, err
	}
	former, name := nameOf(g), directory.TrimKind(directory.KindRoutingGroup, name)
	if other, err := l.Find(directory.KindRoutingGroup, name); err == nil && other != g {
		return Edit{}, fmt.Errorf("%s exists already; choose another name, or merge the two groups with 'postroadctl group move'", directory.KeyOf(other))
	}
	var e Edit
	var namesakes []string
	for _, o := range l {
		e.change(o, func(next *directory.Object) {
			if o == g {
				next.Metadata.Name = name
			}
			for _, field := range groupFields(next) {
				if *field == former {
					*field = name
				}
			}
		})
		if o != g && strings.Contains("-"+nameOf(o)+"-", "-"+former+"-") {
			namesakes = append(namesakes, nameOf(o))
		}
	}
	if len(namesakes) > 0 {
		slices.Sort(namesakes)
		e.notef("These objects keep their names, which tracking and metrics use: %s.", strings.Join(slices.Compact(namesakes), ", "))
	}
	e.notef("If you keep the configuration in files, write %s for the routing group %s there too.", name, former)
	return e, nil
}

// groupFields points to the fields of an object that name a routing group.
func groupFields(o *directory.Object) (fields []*string) {
	for _, keptIn := range [][]string{o.GetOrganization().GetSecondCopy().GetKeptIn(), o.GetRoutingGroup().GetSecondCopy().GetKeptIn()} {
		for i := range keptIn {
			fields = append(fields, &keptIn[i])
		}
	}
	for _, g := range o.GetSmtpConnector().GetConnectedGroups() {
		fields = append(fields, &g.Group)
	}
	switch {
	case o.GetServer() != nil:
		return append(fields, &o.GetServer().RoutingGroup)
	case o.GetVirtualServer() != nil:
		return append(fields, &o.GetVirtualServer().RoutingGroup)
	case o.GetRoutingGroupConnector() != nil:
		return append(fields, &o.GetRoutingGroupConnector().SourceGroup, &o.GetRoutingGroupConnector().TargetGroup)
	case o.GetSmtpConnector() != nil:
		return append(fields, &o.GetSmtpConnector().RoutingGroup)
	case o.GetForeignConnector() != nil:
		return append(fields, &o.GetForeignConnector().RoutingGroup)
	}
	return fields
}
