package layout

import (
	"fmt"
	"slices"

	"github.com/postroad/postroad/store/directory"
)

// LostKeeper is a server that an edit leaves without a keeper for its second copies.
type LostKeeper struct {
	Server string
	// Required says that the server would refuse mail.
	Required bool
	// Why has the cause and the cures.
	Why string
}

func (k LostKeeper) String() string {
	if k.Required {
		return fmt.Sprintf("%s requires second copies and would refuse all mail: %s", k.Server, k.Why)
	}
	return fmt.Sprintf("%s would have no second copies: %s", k.Server, k.Why)
}

// LostKeepers lists the servers that make second copies and lose their last keeper by an edit, and those that have none and
// come under the mode require. A server that lacks a keeper in the same way already must not stop other changes.
func (l Layout) LostKeepers(e Edit) (lost []LostKeeper, err error) {
	before, after, err := l.around(e)
	if err != nil {
		return nil, err
	}
	for _, s := range after.Servers() {
		was, existed := before.Server(s.Name)
		why := after.NoKeeper(s)
		if !existed || why == "" {
			continue
		}
		hadCopies := before.NoKeeper(was) == "" && before.MakesCopies(was)
		wanted := slices.ContainsFunc(after.SecondCopies(s), directory.SecondCopy.Wanted)
		required := slices.ContainsFunc(after.SecondCopies(s), directory.SecondCopy.Required)
		refused := before.NoKeeper(was) != "" && slices.ContainsFunc(before.SecondCopies(was), directory.SecondCopy.Required)
		if hadCopies && wanted || required && !refused {
			lost = append(lost, LostKeeper{s.Name, required, why})
		}
	}
	return lost, nil
}

// configuration indexes a layout. The objects that are only planned get a GUID for that.
func (l Layout) configuration() (*directory.Configuration, error) {
	objs := slices.Clone(l)
	for i, o := range objs {
		if o.GetMetadata().GetGuid() == "" {
			created, err := directory.Merge(o, nil)
			if err != nil {
				return nil, err
			}
			objs[i] = created.After
		}
	}
	return directory.NewConfiguration(0, objs)
}
