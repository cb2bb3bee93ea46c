# Links that half work.
|   a-1 --10-- b-1, b-2 --- main (1)
|     \___50___ c-1 ------- spare (20)
|               b --10-- c
server a-1 a
server b-1 b
server b-2 b
server c-1 c
rgc ab a b 10 local=a-1 remote=b-1
rgc ac a c 50 local=a-1 remote=c-1
rgc cb c b 10 local=c-1 remote=b-1
rgc bc b c 10 local=b-1 remote=c-1
smtp main b local=b-1,b-2 space=SMTP:*;1
smtp spare c local=c-1 space=SMTP:*;20
self a-1

# Any sound path comes first.
set ab degraded=a-1
ask server b-1
# Without one, mail takes the cheapest degraded path.
set ac degraded=a-1
ask server b-1
set ac up
# A connector that holds its mail is only reported.
set ab hold
ask server b-1
set ab up

# Another bridgehead of the exit takes over.
set main degraded=b-1
ask address SMTP x.example from=b-1
# A host that hangs concerns all bridgeheads, and mail that has chosen this exit chooses anew.
set main degraded=b-1 how=host
ask address SMTP x.example from=b-1 connector=main visited=a
# Mail that the spare has refused comes back.
ask address SMTP x.example from=c-1 connector=main visited=a,b nodetour
# When both exits are degraded, the cheapest counts again, so two sites do not hand mail back and forth.
set spare degraded=c-1
ask address SMTP x.example from=b-1
set spare up

# Only mail of high priority keeps away from a link on trial.
set main degraded=b-1,b-2 how=trial
ask address SMTP x.example from=b-1
ask address SMTP x.example from=b-1 priority=1
