// The port through which a host posts to webhooks.

export interface WebhookSender {
  /** Posts JSON, and resolves with the HTTP status. Rejects if there is no response in time. The URL is a secret, so no
   * error repeats it. */
  post(url: string, json: string): Promise<number>;
}
