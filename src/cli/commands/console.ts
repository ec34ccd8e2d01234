// `holdfast vm console|logs|screenshot|vnc`.

import type { Command } from '@commander-js/extra-typings';
import type { OpenSession } from '../command.ts';

export function addConsoleCommands(_vm: Command, _open: OpenSession): void {}
