# paris-1 applies this file when it changes. An object that you remove from it is deleted.
kind: Recipient
name: grace
spec:
  addresses: [grace@example.test]
  mailbox: {homeServer: paris-1}
