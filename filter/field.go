package filter

import "strings"

// Subject is what a filter speaks of; it decides which fields there are.
type Subject uint8

// Subjects.
const (
	Messages Subject = iota + 1
	Queues
	Recipients
	Sessions // SMTP transactions
)

// String is "messages", "queues", "recipients" or "sessions".
func (s Subject) String() string {
	switch s {
	case Queues:
		return "queues"
	case Recipients:
		return "recipients"
	case Sessions:
		return "sessions"
	}
	return "messages"
}

// Field is what a comparison looks at.
type Field uint8

// Fields. For which subject: see table.
const (
	Node Field = iota
	Queue
	Kind
	Destination
	NextHop
	Connector
	State
	Error

	Sender
	Recipient
	Size
	Age
	Priority
	Attempts
	MessageID

	Count
	Bytes
	Oldest
	Class
	Reason

	Name
	Type
	Address
	Alias
	DisplayName
	GivenName
	Surname
	Company
	Department
	Office
	Title
	City
	Country
	Server
	Source
	DN

	Hold
	Header
	VirtualServer
	Client
	Account
	Submitter
	Authentication

	Helo
	ClientName
	SenderMX
	MIMEHeader
	BodyLine
	ClientIP
	ReverseName

	Addressee

	fieldCount
)

// form is how the values of a field are written.
type form uint8

const (
	formText    form = iota
	formAddress      // text, with or without angle brackets
	formWord         // one of a list
	formNetwork      // an IP address or a network
	formResult       // method=result
	formSize         // octets
	formAge          // milliseconds
	formNumber
)

// numeric says whether values have an order.
func (f form) numeric() bool { return f >= formSize }

type spec struct {
	name       string
	form       form
	messages   bool
	queues     bool
	recipients bool
	sessions   bool
	words      []string
}

// QueueState is the state of a queue as lists show it and filters see it: one that is ready,
// has mail, and has a reason to keep it is "waiting".
func QueueState(state string, messages int64, waitingFor string) string {
	if state == "ready" && messages > 0 && waitingFor != "" {
		return "waiting"
	}
	return state
}

// table has every field, in the order of the constants. It is never written.
var table = [fieldCount]spec{
	Node:        {name: "node", messages: true, queues: true},
	Queue:       {name: "queue", messages: true, queues: true},
	Kind:        {name: "kind", messages: true, queues: true},
	Destination: {name: "destination", messages: true, queues: true},
	NextHop:     {name: "nexthop", messages: true, queues: true},
	Connector:   {name: "connector", messages: true, queues: true},
	State: {name: "state", form: formWord, messages: true, queues: true,
		words: []string{"active", "ready", "waiting", "retry", "scheduled", "remote", "frozen"}},
	Error: {name: "error", messages: true, queues: true},

	Sender:    {name: "sender", form: formAddress, messages: true, sessions: true},
	Recipient: {name: "recipient", form: formAddress, messages: true, sessions: true},
	Size:      {name: "size", form: formSize, messages: true},
	Age:       {name: "age", form: formAge, messages: true},
	Priority:  {name: "priority", form: formWord, messages: true, words: []string{"high", "normal", "low"}},
	Attempts:  {name: "attempts", form: formNumber, messages: true},
	MessageID: {name: "message-id", form: formAddress, messages: true},

	Count:  {name: "messages", form: formNumber, queues: true},
	Bytes:  {name: "bytes", form: formSize, queues: true},
	Oldest: {name: "oldest", form: formAge, queues: true},
	Class:  {name: "class", queues: true},
	Reason: {name: "reason", queues: true},

	Name:        {name: "name", recipients: true},
	Type:        {name: "type", form: formWord, recipients: true, words: []string{"mailbox", "contact", "group"}},
	Address:     {name: "address", form: formAddress, recipients: true},
	Alias:       {name: "alias", recipients: true},
	DisplayName: {name: "displayName", recipients: true},
	GivenName:   {name: "givenName", recipients: true},
	Surname:     {name: "surname", recipients: true},
	Company:     {name: "company", recipients: true},
	Department:  {name: "department", recipients: true},
	Office:      {name: "office", recipients: true},
	Title:       {name: "title", recipients: true},
	City:        {name: "city", recipients: true},
	Country:     {name: "country", recipients: true},
	Server:      {name: "server", recipients: true},
	Source:      {name: "source", recipients: true},
	DN:          {name: "dn", recipients: true},

	Hold:           {name: "hold", form: formWord, messages: true, words: []string{"none", "hand", "rule", "quarantine", "limit", "block"}},
	Header:         {name: "header", messages: true},
	VirtualServer:  {name: "virtualserver", messages: true},
	Client:         {name: "client", form: formNetwork, messages: true, sessions: true},
	Account:        {name: "account", messages: true, sessions: true},
	Submitter:      {name: "submitter", form: formWord, messages: true, sessions: true, words: []string{"stranger", "user", "relay", "local", "scanner", "system"}},
	Authentication: {name: "authentication", form: formResult, messages: true},

	Helo:        {name: "helo", sessions: true},
	ClientName:  {name: "client-name", sessions: true},
	SenderMX:    {name: "sender-mx", form: formNetwork, sessions: true},
	MIMEHeader:  {name: "mime-header", sessions: true},
	BodyLine:    {name: "body-line", sessions: true},
	ClientIP:    {name: "client-ip", sessions: true},
	ReverseName: {name: "reverse-name", sessions: true},

	Addressee: {name: "addressee", form: formAddress, messages: true, sessions: true},
}

func (f Field) spec() spec { return table[f] }

// String is the name of the field, as it is written in a filter.
func (f Field) String() string {
	if f >= fieldCount {
		return "?"
	}
	return f.spec().name
}

// Numeric says whether a [Record] gives the field by Number.
func (f Field) Numeric() bool { return f < fieldCount && f.spec().form.numeric() }

func (s spec) of(subject Subject) bool {
	switch subject {
	case Queues:
		return s.queues
	case Recipients:
		return s.recipients
	case Sessions:
		return s.sessions
	}
	return s.messages
}

// Fields lists the fields of a subject.
func Fields(s Subject) []Field {
	var out []Field
	for f, sp := range table {
		if sp.of(s) {
			out = append(out, Field(f))
		}
	}
	return out
}

func names(s Subject) string {
	var out []string
	for _, f := range Fields(s) {
		out = append(out, f.String())
	}
	return strings.Join(out, ", ")
}

// named finds a field of any subject.
func named(name string) (Field, bool) {
	if _, ok := cutHeader(name); ok {
		return Header, true
	}
	for f, sp := range table {
		if strings.EqualFold(sp.name, name) {
			return Field(f), true
		}
	}
	return 0, false
}
