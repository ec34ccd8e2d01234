// The words for a lost link between two sites, which the status, `host why` and the web UI share.

interface Link {
  readonly sites: readonly string[];
}

export const lostLinkCode = 'site-link-lost';

export function lostLinkTitle({ sites }: Link): string {
  return `The link between the sites ${sites.join(' and ')} is lost`;
}

export function lostLinkFix({ sites }: Link): string {
  return `Repair the link between ${sites.join(' and ')}. The replicas then catch up by themselves.`;
}
