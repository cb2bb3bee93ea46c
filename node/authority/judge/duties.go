package judge

import (
	"errors"
	"maps"
	"slices"

	"github.com/postroad/postroad/store/directory"
)

// duty says why a node that may not write by itself may not make this change without a signature.
// Only the inside nodes of a strict organisation have duties. Without strict, --nodes-read-only
// means what it says.
func duty(c Case) error {
	conf, err := directory.NewConfiguration(0, slices.Collect(maps.Values(c.Config)))
	if err != nil {
		return err
	}
	if !conf.Strict() || c.Operation != ImportSource && c.Operation != SetKeys {
		return unsigned(c)
	}
	switch server, _ := conf.Server(c.Node); {
	case c.Perimeter || !directory.IsInside(server.Spec):
		err = errors.New(c.Node + " is not an inside server")
	case c.Operation == SetKeys:
		err = directory.JudgeKeySteps(conf, c.Changes, c.Now)
	default:
		err = importDuty(c)
	}
	if err != nil {
		return UnsignedError(err.Error())
	}
	return nil
}

func importDuty(c Case) error {
	if c.Confirm != "" {
		return errors.New("only an administrator may confirm a held import") // any node can compute the token
	}
	source := c.Config[directory.Key{Kind: directory.KindDirectorySource, Name: c.Source}].GetDirectorySource()
	if err := directory.MayImport(c.Node, c.Source, source); err != nil {
		return err
	}
	return directory.JudgeImport(c.Source, c.Changes)
}
