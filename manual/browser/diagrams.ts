// Draws the page's diagrams. The style sheet inverts them for the dark scheme.

/** From mermaid.js. */
declare const mermaid: { initialize(options: object): void };

mermaid.initialize({ theme: 'neutral', fontFamily: 'system-ui, sans-serif' });
