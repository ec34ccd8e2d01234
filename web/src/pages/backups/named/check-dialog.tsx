// The result of a repository's check, host by host.

import { roundSize } from '../../../../../src/model/quantities.ts';
import type { RepositoryCheckReply } from '../../../../../src/schema/backup/repositories.ts';
import { Badge } from '../../../components/badge.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Paragraph, Sentence } from '../../../components/states.tsx';
import { plural } from '../../../format.ts';

export function CheckDialog(props: {
  name: string;
  result: RepositoryCheckReply;
  onClose?: () => void;
}) {
  return (
    <Dialog
      title={`Check of repository ${props.name}`}
      {...(props.onClose && { onClose: props.onClose })}
    >
      {props.result.hosts.map(({ host, problem, hint, backups, freeBytes, notes }) => (
        <div key={host}>
          <strong>{host}</strong>{' '}
          <Badge tone={problem ? 'danger' : 'good'}>{problem ? 'Failed' : 'OK'}</Badge>{' '}
          {backups !== null && plural(backups, 'backup')}
          {freeBytes !== null && `, ${roundSize(freeBytes)} free`}
          <Paragraph text={problem ? `${problem}. ${hint}` : notes.join(' ')} isMuted />
        </div>
      ))}
      {props.result.warnings?.map((text) => (
        <p key={text}>
          <Badge tone="warning">Warning</Badge> <Sentence text={text} />
        </p>
      ))}
    </Dialog>
  );
}
