// The application: the login, or the page that the address names.

import { Compass } from 'lucide-preact';
import { useEffect } from 'preact/hooks';
import { ErrorBoundary, LocationProvider, Route, Router } from 'preact-iso';
import { startLive } from '../api/live.ts';
import { session } from '../api/session.ts';
import { Confirmations } from '../components/dialog.tsx';
import { Page } from '../components/page.tsx';
import { CommandButtons, EmptyState } from '../components/states.tsx';
import { Toasts } from '../components/toast.tsx';
import { CommandButton } from '../suggestions/command-button.tsx';
import { Layout } from './layout.tsx';
import { LoginPage } from './login-page.tsx';
import { pages } from './routes.ts';

function NotFound() {
  return (
    <Page title="Not found">
      <EmptyState icon={Compass} title="There is no page at this address." />
    </Page>
  );
}

function Pages() {
  useEffect(startLive, []);
  return (
    <LocationProvider>
      <Layout>
        <ErrorBoundary>
          <Router>
            {[
              ...Object.entries(pages).map(([path, page]) => (
                <Route path={path} component={page} />
              )),
              <Route default component={NotFound} />,
            ]}
          </Router>
        </ErrorBoundary>
      </Layout>
      <Confirmations />
    </LocationProvider>
  );
}

export function App() {
  if (session.value === undefined) return null;
  return (
    <CommandButtons.Provider value={CommandButton}>
      {session.value === null ? <LoginPage /> : <Pages />}
      <Toasts />
    </CommandButtons.Provider>
  );
}
