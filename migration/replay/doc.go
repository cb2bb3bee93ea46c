// Package replay puts the mail of a log to a configuration, and reports where Postroad would have
// decided otherwise. It sends nothing.
//
// The decisions come from the code of a node, through package simulate.
//
// Each recipient ends in one of three ways: the same, different, or not judged. A recipient is not
// judged if the answer depends on something that no log has, such as DNS or the content.
package replay
