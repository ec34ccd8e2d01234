// The entry point of the web UI.

import './styles/tokens.css';
import './styles/base.css';
import './styles/components.css';
import './styles/layout.css';
import { render } from 'preact';
import { startSession } from './api/session.ts';
import { App } from './app/app.tsx';
import { showOutcomes } from './components/outcome.tsx';
import { UndoButton } from './pages/bin/bin-actions.tsx';

showOutcomes(UndoButton);
startSession();
render(<App />, document.getElementById('app') as HTMLElement);
