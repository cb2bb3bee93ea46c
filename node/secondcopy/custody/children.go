package custody

import "github.com/postroad/postroad/node/mail"

// A step in delivering a message, the parent, may create other messages, its children, such as bounces and mail to lists.
// The parent's keeper (the node that stores its second copy) must not hear of that step until the children have copies
// too. If this node is lost before then, the keeper delivers its older version of the parent, which repeats the step and
// creates the children again. This file tracks which children hold back the news of which parents.

// unknownParent returns the ID that stands for the parent of a child found in the spool at startup, because the
// relation is kept in memory only.
func unknownParent() mail.ID { return mail.ID{} }

// Expect records that a child is about to be created, and holds back the news of its parent from now on. It must be
// called before the step that creates the child. [Owner.Add] must follow, or [Owner.Finished] if the step failed.
func (o *Owner) Expect(parent, child mail.ID) {
	if _, known := o.parentOf[child]; !known {
		o.parentOf[child] = parent
		o.uncopiedChildren[parent]++
	}
}

// releaseParent stops a child from holding back the news of its parent, provided that the child is copied, damaged or
// finished and has no uncopied children of its own. Otherwise, and for a message that is no child, it does nothing.
// After the parent's last child, the parent's news may be sent, and the parent may in turn release its own parent.
func (o *Owner) releaseParent(child mail.ID) {
	parent, isChild := o.parentOf[child]
	if !isChild || o.uncopiedChildren[child] > 0 {
		return
	}
	m := o.messages[child]
	awaitsCopy := m != nil && m.keeper == nil && !m.damaged
	if awaitsCopy {
		return
	}
	delete(o.parentOf, child)
	o.uncopiedChildren[parent]--
	if o.uncopiedChildren[parent] != 0 {
		return
	}
	delete(o.uncopiedChildren, parent)
	for _, p := range o.partners {
		p.changed.unpark(parent)
		p.maybeStale.unpark(parent)
		p.drop.unpark(parent)
		p.damaged.unpark(parent)
		p.handed.unpark(parent)
	}
	o.releaseParent(parent)
}
