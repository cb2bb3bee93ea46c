
// Typing replaces the name that the page proposes for a refused device.
addEventListener("focusin", e => { if (e.target.matches?.(".refused-device input")) e.target.select(); });
