// The application: the login, or the page that the address names.

import { Compass, Lock } from 'lucide-preact';
import { useEffect } from 'preact/hooks';
import { ErrorBoundary, LocationProvider, Route, Router } from 'preact-iso';
import { startLive } from '../api/live.ts';
import { refusal, session } from '../api/session.ts';
import { Dialogs } from '../components/dialog.tsx';
import { Page } from '../components/page.tsx';
import { ActionButtons, EmptyState } from '../components/states.tsx';
import { Toasts } from '../components/toast.tsx';
import { SuggestedActions } from '../suggestions/action-button.tsx';
import { Layout } from './layout.tsx';
import { LoginPage } from './login-page.tsx';
import { isOpenPage, pages } from './routes.ts';
import { RecoveryCodes } from './second-factor.tsx';

function NotFound() {
  return (
    <Page title="Not found">
      <EmptyState icon={Compass} title="There is no page at this address." />
    </Page>
  );
}

function ClusterOnly() {
  return (
    <Page title="No access">
      <EmptyState icon={Lock} title="This page is about the whole cluster.">
        {refusal({ role: 'viewer' })}
        <a href="/vms">Go to your VMs</a>
      </EmptyState>
    </Page>
  );
}

function Pages() {
  const isOutside = session.value?.role === 'none' && session.value.projects.length === 0;
  useEffect(() => (isOutside ? undefined : startLive()), [isOutside]);
  if (isOutside)
    return (
      <LocationProvider>
        <Layout isBare>
          <Page title="No access">
            <EmptyState icon={Compass} title="You have no role yet.">
              Ask an admin to add you to a project.
            </EmptyState>
          </Page>
        </Layout>
      </LocationProvider>
    );
  return (
    <LocationProvider>
      <Layout>
        <ErrorBoundary>
          <Router>
            {[
              ...Object.entries(pages).map(([path, page]) => (
                <Route
                  path={path}
                  component={
                    isOpenPage(path) ? page : (path === '/' && pages['/vms']) || ClusterOnly
                  }
                />
              )),
              <Route default component={NotFound} />,
            ]}
          </Router>
        </ErrorBoundary>
      </Layout>
      <Dialogs />
    </LocationProvider>
  );
}

export function App() {
  if (session.value === undefined) return null;
  return (
    <ActionButtons.Provider value={SuggestedActions}>
      {session.value === null ? <LoginPage /> : <Pages />}
      <RecoveryCodes />
      <Toasts />
    </ActionButtons.Provider>
  );
}
