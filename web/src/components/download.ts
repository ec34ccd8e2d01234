// Saves a file: text that the page has made, or a reply of the API.

export function saveFile(name: string, content: string, type = 'application/octet-stream'): void {
  const href = URL.createObjectURL(new Blob([content], { type }));
  saveReply(name, href);
  URL.revokeObjectURL(href);
}

/** The browser shows the progress and any failure. */
export function saveReply(name: string, href: string): void {
  Object.assign(document.createElement('a'), { href, download: name }).click();
}
