// The frame around every page: the search, the navigation, the tasks, the user, and the state of the connection.

import { LogOut, Menu, Moon, Sun } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { cluster } from '../api/live.ts';
import { logOut, session } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { SkipToToasts } from '../components/toast.tsx';
import { SearchButton } from '../search/search-button.tsx';
import { Banner } from './banner.tsx';
import { isOpenPage, openNavigation } from './routes.ts';
import { TaskIndicator } from './task-indicator.tsx';
import { isDark, toggleTheme } from './theme.ts';

function Navigation() {
  const section = `/${useLocation().path.split('/')[1] ?? ''}`
    .replace(/^\/(sites|devices|networks|what-if|updates)$/, '/hosts')
    .replace(/^\/import$/, '/vms')
    .replace(/^\/$/, isOpenPage('/') ? '/' : '/vms');
  return (
    <nav aria-label="Main">
      {openNavigation().map(({ title, entries }) => (
        <div key={title} role={title ? 'group' : undefined} aria-label={title}>
          {title && <small aria-hidden="true">{title}</small>}
          {entries.map(({ label, href, icon: Icon }) => (
            <a key={href} href={href} aria-current={href === section ? 'page' : undefined}>
              <Icon size={16} aria-hidden="true" />
              {label}
            </a>
          ))}
        </div>
      ))}
    </nav>
  );
}

/** `isBare`: for a user without any role, who can open no page. */
export function Layout({ children, isBare }: { children: ComponentChildren; isBare?: boolean }) {
  const { path } = useLocation();
  const [isMenuOpen, setMenuOpen] = useState(false);
  const main = useRef<HTMLElement>(null);
  const menuToggle = useRef<HTMLButtonElement>(null);
  useEffect(() => {
    setMenuOpen(false);
    // The keyboard goes on in the new page. A tab keeps the focus, and so does a dialog.
    if (!document.activeElement?.closest('.tabs, .console, dialog'))
      main.current?.focus({ preventScroll: true });
  }, [path]);

  function closeMenu({ key }: KeyboardEvent): void {
    if (key !== 'Escape' || !isMenuOpen) return;
    setMenuOpen(false);
    menuToggle.current?.focus();
  }

  return (
    <div class="shell">
      <header class="sidebar" data-open={isMenuOpen} onKeyDown={closeMenu}>
        <button type="button" class="skip button" onClick={() => main.current?.focus()}>
          Skip to content
        </button>
        <div class="brand">
          <img src="/favicon.svg" alt="" width={30} height={30} />
          <div>
            <strong>Holdfast</strong>
            <small>
              {cluster.value && `${cluster.value.cluster} · via ${cluster.value.answeredBy}`}
            </small>
          </div>
        </div>
        {!isBare && <SearchButton />}
        <button
          ref={menuToggle}
          type="button"
          class="menu-toggle button button-quiet"
          aria-label="Menu"
          aria-expanded={isMenuOpen}
          onClick={() => setMenuOpen(!isMenuOpen)}
        >
          <Menu size={20} aria-hidden="true" />
        </button>
        {!isBare && <Navigation />}
        {!isBare && <TaskIndicator />}
        <div class="account">
          <div>
            <strong>{session.value?.user}</strong>
            <small>
              {session.value?.role === 'none'
                ? session.value.projects.map(({ project }) => project).join(', ')
                : session.value?.role}
            </small>
          </div>
          <Button
            icon={isDark.value ? Sun : Moon}
            label={isDark.value ? 'Use the light theme' : 'Use the dark theme'}
            onClick={toggleTheme}
          />
          <Button icon={LogOut} label="Log out" onClick={logOut} />
        </div>
      </header>
      <main ref={main} tabIndex={-1}>
        <SkipToToasts />
        <Banner />
        {children}
      </main>
    </div>
  );
}
