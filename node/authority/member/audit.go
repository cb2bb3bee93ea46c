package member

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// writtenObjects names the objects that a direct call to etcd has written, as [directory.Audit.Objects] does.
func writtenObjects(keys protocol.Keys, req, resp any) (names []string, count int) {
	var audit directory.Audit
	eachWrittenKey(req, resp, func(path string) {
		if key, ok := keys.Key(path); ok {
			audit.Add(key)
		}
	})
	return audit.Objects()
}

// eachWrittenKey follows the response, which shows the operations that took effect. A deleted range is given as its start and "*".
func eachWrittenKey(req, resp any, visit func(string)) {
	switch r := req.(type) {
	case *pb.PutRequest:
		if done, _ := resp.(*pb.PutResponse); done != nil {
			visit(string(r.GetKey()))
		}
	case *pb.DeleteRangeRequest:
		switch done, _ := resp.(*pb.DeleteRangeResponse); {
		case done.GetDeleted() == 0:
		case len(r.GetRangeEnd()) > 0:
			visit(string(r.GetKey()) + "*")
		default:
			visit(string(r.GetKey()))
		}
	case *pb.TxnRequest:
		done, _ := resp.(*pb.TxnResponse)
		ops, results := r.GetFailure(), done.GetResponses()
		if done.GetSucceeded() {
			ops = r.GetSuccess()
		}
		for i := range min(len(ops), len(results)) {
			eachWrittenKey(ops[i].GetRequestPut(), results[i].GetResponsePut(), visit)
			eachWrittenKey(ops[i].GetRequestDeleteRange(), results[i].GetResponseDeleteRange(), visit)
			eachWrittenKey(ops[i].GetRequestTxn(), results[i].GetResponseTxn(), visit)
		}
	}
}
