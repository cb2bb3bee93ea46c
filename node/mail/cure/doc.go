// Package cure words the changes that mend a sign-in at a provider, for the place where the node runs.
// The holds of the queue, doctor and the console all take their words from it.
package cure
