package quota

import (
	"encoding/json"
	"strconv"
	"testing"
)

func TestManyClientsDoNotHideTheBusiest(t *testing.T) {
	const script = Identity("ascript")
	var cu ClientUses
	for i := range 5 * maxClients {
		cu = cu.With(Identity("h"+strconv.Itoa(i)), Use{At: day, Messages: 1, Recipients: 1})
		if i >= 2*maxClients {
			cu = cu.With(script, Use{At: day, Messages: 1, Recipients: 1}).With(script, Use{At: day, Messages: 1, Recipients: 1})
		}
	}
	var restored Count
	file, _ := json.Marshal(Count{Clients: cu.busiest(ToldClients, day)})
	if err := json.Unmarshal(file, &restored); err != nil || len(cu) != maxClients || restored.Clients[script].Since(0).Messages != 6*maxClients {
		t.Errorf("%d clients are kept, and the busiest are %v; %v", len(cu), restored.Clients, err)
	}
}
