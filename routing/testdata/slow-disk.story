# A server whose disk is slow.
|   a-1 --10-- b-1, b-2 --10-- c-1
|     \____________50__________/      (dear)
server a-1 a
server b-1 b
server b-2 b
server c-1 c
rgc ab a b 10 local=a-1 remote=b-1,b-2
rgc bc b c 10 local=b-1,b-2 remote=c-1
rgc dear a c 50 local=a-1 remote=c-1
self a-1

# Mail prefers the sound hub.
set b-2 slow
ask server c-1
# With two slow hubs, it takes the dear line.
set b-1 slow
ask server c-1
# A slow server still gets the mail for its mailboxes, and the mail that has no other way.
ask server b-1 from=b-2
set dear disabled
ask server c-1
