// The frame of a page: its heading, its link to the manual, its actions and its tabs. It also sets the title of the
// browser's tab.

import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { type Need, refusal } from '../api/session.ts';
import { ManualLink } from '../manual/manual-link.tsx';
import { targetOfPage } from '../manual/targets.ts';

interface PageProps {
  readonly title: string;
  /** Shown after the title. */
  readonly badges?: ComponentChildren;
  readonly subtitle?: ComponentChildren;
  readonly parent?: { readonly label: string; readonly href: string };
  readonly actions?: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Page({ title, badges, subtitle, parent, actions, children }: PageProps) {
  const { path } = useLocation();
  useEffect(() => {
    document.title = `${title} · Holdfast`;
  }, [title]);
  return (
    <div class="page">
      <header class="row page-header">
        <div class="page-heading">
          {parent && (
            <a class="page-parent" href={parent.href}>
              {parent.label}
            </a>
          )}
          <div class="row">
            <h1>{title}</h1>
            {badges}
            <ManualLink target={targetOfPage(path)} about="this page" />
          </div>
          {subtitle && <p class="muted">{subtitle}</p>}
        </div>
        {actions && <div class="row">{actions}</div>}
      </header>
      {children}
    </div>
  );
}

interface TabsProps {
  readonly label: string;
  readonly tabs: readonly {
    label: string;
    href: string;
    isCurrent: boolean;
    needs?: Need | undefined;
  }[];
}

/** Tabs are links, so that each has an address. One that the role cannot use is left out. */
export function Tabs({ label, tabs }: TabsProps) {
  const open = tabs.filter(({ needs, isCurrent }) => isCurrent || !needs || !refusal(needs));
  return (
    <nav class="tabs" aria-label={label}>
      {open.map((tab) => (
        <a key={tab.href} href={tab.href} aria-current={tab.isCurrent ? 'page' : undefined}>
          {tab.label}
        </a>
      ))}
    </nav>
  );
}
