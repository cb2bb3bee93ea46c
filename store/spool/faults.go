package spool

// Fault points, in the order of a message's life. The package documentation
// says what a crash at each leaves.
const (
	faultOpenCreated      = "open.created"
	faultOpenMarked       = "open.marked"
	faultBodyChunk        = "body.chunk"
	faultBodyChunkWritten = "body.chunk.written"
	faultBodySynced       = "body.synced"
	faultBodyDiscarded    = "body.discarded"
	faultAcceptBegin      = "accept.begin"
	faultAcceptSynced     = "accept.synced"
	faultPlanBegin        = "plan.begin"
	faultPlanApplied      = "plan.applied"
	faultSettleBegin      = "settle.begin"
	faultSettleApplied    = "settle.applied"
	faultSettleSynced     = "settle.synced"
	faultRemoveBegin      = "remove.begin"
	faultRemoveApplied    = "remove.applied"
	faultRemoveSynced     = "remove.synced"
	faultQuarantineBegin  = "aside.begin"
	faultQuarantineSynced = "aside.synced"
	faultTransferBegin    = "transfer.begin"
	faultTransferSynced   = "transfer.synced"
	faultSweepBegin       = "sweep.begin"
	faultSweepDone        = "sweep.done"
	faultEraseBegin       = "erase.begin"
	faultEraseFiles       = "erase.files"
	faultEraseLogs        = "erase.logs"
	faultEraseDone        = "erase.done"
)

// FaultPoints lists the points at which Options.Faults is called. An error from Faults fails the
// operation. At "body.chunk" and at points that end in "begin", the step has not started. At the
// others it is done, as if the process had died before reporting success.
func FaultPoints() []string {
	return []string{
		faultOpenCreated, faultOpenMarked,
		faultBodyChunk, faultBodyChunkWritten, faultBodySynced, faultBodyDiscarded,
		faultAcceptBegin, faultAcceptSynced,
		faultPlanBegin, faultPlanApplied,
		faultSettleBegin, faultSettleApplied, faultSettleSynced,
		faultRemoveBegin, faultRemoveApplied, faultRemoveSynced,
		faultQuarantineBegin, faultQuarantineSynced,
		faultTransferBegin, faultTransferSynced,
		faultSweepBegin, faultSweepDone,
		faultEraseBegin, faultEraseFiles, faultEraseLogs, faultEraseDone,
	}
}

func (s *store) fault(point string) error {
	if s.faults == nil {
		return nil
	}
	return s.faults(point)
}
