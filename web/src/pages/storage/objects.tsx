// The objects of the built-in store, those with problems first. Each unfolds into its tree.

import { Box, ChevronRight } from 'lucide-preact';
import { useMemo, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { replicaCount } from '../../../../src/model/policy.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import { placesText } from '../../../../src/model/text/unreadable-text.ts';
import type { ObjectReply } from '../../../../src/schema/storage/storage.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Badge, badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { openDialog } from '../../components/dialog.tsx';
import { CheckField } from '../../components/fields.tsx';
import { EmptyState, Loaded, Paragraphs, Sentence } from '../../components/states.tsx';
import { plural } from '../../format.ts';
import { ratesText } from '../vms/hardware/disk-values.ts';
import { AcceptDialog } from './accept-dialog.tsx';
import { ObjectTree, Resync } from './object-tree.tsx';
import './storage.css';

const pageObjects = 50;
const pollMs = 2000;

const nameOf = ({ vmName, label }: ObjectReply) => `${vmName}/${label}`;

/** Lower is worse. */
function rankOf({ accessible, resync, problems, unreadableBytes }: ObjectReply): 0 | 1 | 2 | 3 | 4 {
  if (!accessible.accessible) return 0;
  if (unreadableBytes > 0) return 1;
  if (resync !== null) return 2;
  return problems.length > 0 ? 3 : 4;
}

const ranks = [
  ['Inaccessible', 'danger'],
  ['Damaged', 'danger'],
  ['Resyncing', 'info'],
  ['Degraded', 'warning'],
  ['Healthy', 'good'],
] as const;

function ObjectFacts({ object }: { object: ObjectReply }) {
  const { policy, accessible, problems, vmName } = object;
  const layout = object.kind === 'disk' && [
    plural(replicaCount(policy), 'replica'),
    plural(new Set(object.components.map(({ stripe }) => stripe)).size || policy.stripes, 'stripe'),
    policy.thick ? 'thick' : 'thin',
    policy.deviceClass && `on ${policy.deviceClass} devices`,
    policy.limits && `limited to ${ratesText(policy.limits)}`,
  ];
  return (
    <Facts
      items={[
        ['VM', <a href={path`/vms/${vmName}`}>{vmName}</a>],
        [
          'Policy',
          [`Tolerates ${plural(policy.failuresToTolerate, 'failure')}`, ...(layout || [])]
            .filter(Boolean)
            .join(', '),
        ],
        !accessible.accessible && ['Inaccessible', <Sentence text={accessible.text} />],
        problems.length > 0 && ['Problems', <Paragraphs texts={problems} />],
        object.unreadableInGuest !== undefined && [
          'Unreadable',
          placesText(object.unreadableInGuest, Number.POSITIVE_INFINITY),
        ],
        object.acceptingFrom !== undefined && ['Accepting from', object.acceptingFrom],
        ['Id', <span class="mono">{object.object}</span>],
      ]}
    />
  );
}

function AcceptButton({ object }: { object: ObjectReply }) {
  return (
    <div class="row">
      <Button
        needs="POST /v1/vms/:vm/disks/:disk/accept"
        disabledReason={object.accessible.accessible ? null : 'The disk is not accessible.'}
        onClick={() => openDialog(<AcceptDialog object={object} />)}
      >
        Accept the blocks
      </Button>
    </div>
  );
}

function ObjectRow({ object, startsOpen }: { object: ObjectReply; startsOpen: boolean }) {
  const [isOpen, setOpen] = useState(startsOpen);
  const hosts = object.kind === 'disk' ? object.components.map(({ host }) => host) : object.voters;
  return (
    <li class="object">
      <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <ChevronRight size={16} aria-hidden="true" />
        <strong>{nameOf(object)}</strong>
        <span class="muted">{object.kind === 'disk' && roundSize(object.sizeBytes)}</span>
        <span class="muted">{[...new Set(hosts)].join(', ')}</span>
        {badge(ranks[rankOf(object)])}
      </button>
      {object.resync && <Resync name={nameOf(object)} resync={object.resync} />}
      {isOpen && (
        <div class="grid">
          <ObjectTree object={object} />
          <div class="stack">
            <ObjectFacts object={object} />
            {object.unreadableBytes > 0 && <AcceptButton object={object} />}
          </div>
        </div>
      )}
    </li>
  );
}

export function Objects() {
  const [search, setSearch] = useState(useLocation().query['search'] ?? '');
  const [isProblemsOnly, setProblemsOnly] = useState(false);
  const [count, setCount] = useState(pageObjects);
  const objects = useResource('GET /v1/objects', {
    query: { problems: isProblemsOnly },
    everyMs: pollMs,
  });
  const found = useMemo(() => {
    const wanted = search.trim().toLowerCase();
    const isWanted = (object: ObjectReply) =>
      nameOf(object).toLowerCase().includes(wanted) ||
      object.voters.includes(wanted) ||
      object.components.some(({ host }) => host === wanted);
    return (objects.data ?? []).filter(isWanted).sort((a, b) => rankOf(a) - rankOf(b));
  }, [objects.data, search]);
  const firstDisk = found.find(({ kind }) => kind === 'disk');
  return (
    <>
      <p class="muted">
        Each disk is an object with replicas on several hosts. A VM's namespace is a small object
        that holds its definition.
      </p>
      <div class="row object-filters">
        <input
          type="search"
          aria-label="Search objects by name or host"
          placeholder="Search by name or host"
          value={search}
          onInput={(event) => setSearch(event.currentTarget.value)}
        />
        <CheckField label="Only with problems" value={isProblemsOnly} onChange={setProblemsOnly} />
        <span class="row">
          {ranks.map(([state, tone], rank) => {
            const { length } = found.filter((object) => rankOf(object) === rank);
            return (
              length > 0 && (
                <Badge key={state} tone={tone}>
                  {length} {state.toLowerCase()}
                </Badge>
              )
            );
          })}
        </span>
      </div>
      <Loaded resource={objects}>
        {() => (
          <Card flush>
            {found.length === 0 ? (
              <EmptyState
                icon={Box}
                title={
                  search !== ''
                    ? 'No object matches'
                    : isProblemsOnly
                      ? 'All objects comply with their policies'
                      : 'No objects yet'
                }
              />
            ) : (
              <ul class="objects">
                {found.slice(0, count).map((object) => (
                  <ObjectRow
                    key={object.object}
                    object={object}
                    startsOpen={object === firstDisk}
                  />
                ))}
              </ul>
            )}
          </Card>
        )}
      </Loaded>
      {found.length > count && (
        <Button onClick={() => setCount(count + 4 * pageObjects)}>Show more</Button>
      )}
    </>
  );
}
