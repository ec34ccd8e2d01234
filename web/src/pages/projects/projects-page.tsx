// The projects: their usage, what they may use, and their members.

import { FolderKanban, Pencil, Trash2, UserPlus, X } from 'lucide-preact';
import { growthText } from '../../../../src/model/monitoring/growth-text.ts';
import { allowanceKinds, quotaKinds, usageText } from '../../../../src/model/settings/projects.ts';
import type { ProjectReply } from '../../../../src/schema/access/projects.ts';
import type { SpaceFigures, UsedSpaceReply } from '../../../../src/schema/storage/used-space.ts';
import { call, path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { refusal } from '../../api/session.ts';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { CreateButton, DialogButton } from '../../components/dialog-button.tsx';
import { confirmChange } from '../../components/outcome.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, Loaded, Notice } from '../../components/states.tsx';
import { plural, sizeOrDash } from '../../format.ts';
import { filterLabels } from '../firewall/card/security-values.ts';
import { spacePolling } from '../storage/used-columns.tsx';
import { GrantDialog, labels, ProjectDialog } from './project-dialogs.tsx';

function Member({
  project,
  kind,
  name,
  role,
}: ProjectReply['grants'][number] & { project: string }) {
  const revoke = () =>
    confirmChange({
      title: `Revoke the role of ${name} in ${project}?`,
      body: 'This also applies to present logins, tokens and open consoles.',
      action: 'Revoke',
      run: () => call('POST /v1/projects/:project/revoke', { project, body: { [kind]: name } }),
      done: `Revoked the role of ${name}`,
    });
  return (
    <div class="row">
      {`${kind} ${name} (${role})`}
      {refusal('POST /v1/projects/:project/revoke') === null && (
        <Button icon={X} label={`Revoke the role of ${name}`} onClick={revoke} />
      )}
    </div>
  );
}

function Violations({ violations }: ProjectReply) {
  if (violations.length === 0) return null;
  return (
    <Notice
      tone="warning"
      title={`${plural(violations.length, 'card does', 'cards do')} not comply`}
    >
      {violations.map(({ vm, nic, problem }) => (
        <p key={`${vm}/${nic}`}>
          <a href={path`/vms/${vm}/hardware`}>
            {vm}/{nic}
          </a>{' '}
          {problem}.
        </p>
      ))}
    </Notice>
  );
}

function usedText({ usedBytes, growthBytes }: SpaceFigures): string {
  const growth = growthBytes === null ? '' : ` (growth: ${growthText(growthBytes)})`;
  return sizeOrDash(usedBytes) + growth;
}

function ProjectCard(props: { project: ProjectReply; space: UsedSpaceReply | undefined }) {
  const { project } = props;
  const space = props.space?.projects.find((one) => one.name === project.name);
  const { name, vms, grants } = project;
  const remove = () =>
    confirmChange({
      title: `Remove project ${name}?`,
      body: 'Its grants and tokens end too. Its backups stay, for admins.',
      action: 'Remove',
      run: () => call('DELETE /v1/projects/:project', { project: name }),
      done: `Removed project ${name}`,
    });
  const actions = refusal('PATCH /v1/projects/:project') === null && (
    <>
      <DialogButton icon={UserPlus} dialog={<GrantDialog project={name} />}>
        Grant a role
      </DialogButton>
      <DialogButton icon={Pencil} dialog={<ProjectDialog project={project} />}>
        Edit
      </DialogButton>
      <Button
        icon={Trash2}
        disabledReason={vms > 0 ? 'Remove or move its VMs first.' : null}
        onClick={remove}
      >
        Remove
      </Button>
    </>
  );
  return (
    <Card stacked title={name} actions={actions}>
      <Violations {...project} />
      <Facts
        items={[
          ['VMs', vms],
          ...quotaKinds.map((kind) => [labels[kind], usageText(kind, project)] as const),
          space !== undefined && ['Used space', usedText(space)],
          ...allowanceKinds.map(
            (kind) => [labels[kind], project[kind].join(', ') || 'None'] as const,
          ),
          ['Required address filter', filterLabels[project.filter ?? '']],
          ['Address ranges', project.addresses.join(', ') || 'None'],
          grants.length > 0 && [
            'Members',
            grants.map((grant) => <Member project={name} {...grant} />),
          ],
        ]}
      />
    </Card>
  );
}

export function ProjectsPage() {
  const space = useResource('GET /v1/used-space', spacePolling).data;
  const create = (
    <CreateButton needs="POST /v1/projects" dialog={<ProjectDialog />}>
      Create project
    </CreateButton>
  );
  return (
    <Page title="Projects" actions={create}>
      <Loaded resource={useResource('GET /v1/projects', {})}>
        {(projects) =>
          projects.length === 0 ? (
            <EmptyState icon={FolderKanban} title="No projects">
              A project gives a team its own VMs, networks and quotas.
            </EmptyState>
          ) : (
            projects.map((project) => (
              <ProjectCard space={space} key={project.name} project={project} />
            ))
          )
        }
      </Loaded>
    </Page>
  );
}
