// A served cluster with an HTTPS port and two projects. Ann operates `shop`. All names in the other begin with `secret`.

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { createClient } from '../../../../src/api/client/client.ts';
import { type Access, createAccess } from '../../../../src/manager/access/access.ts';
import { type BackupDetail, projectIn } from '../../../../src/model/backup/backup.ts';
import { absentDisksIn } from '../../../../src/model/backup/missing-disks.ts';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import { createRandom } from '../../../../src/platform/random.ts';
import { createSecrets } from '../../../../src/platform/secrets.ts';
import { Cluster } from '../../../support/cluster.ts';
import { offlineSignIn } from '../../../support/sso/offline.ts';
import { annotated } from '../../../virtual/cluster/standby/history/memory-repositories.ts';
import { hostCredentials, password } from '../access/remote-host.ts';
import { served } from '../served-cluster.ts';

export type World = Awaited<ReturnType<typeof twoProjects>>;

/** The simulator's own repositories keep nothing. This one keeps what describes a backup, without its data. */
function addRepository(cluster: Cluster): { failure: Error | null } {
  const state = { failure: null as Error | null };
  const kept: BackupDetail[] = [];
  const repository = { id: 'r', encrypted: false };
  const finished = <Result>(result: Result) => ({ done: Promise.resolve(result), cancel() {} });
  const port: Partial<NonNullable<Cluster['machines'][number]['virtual']['repositories']>> = {
    open: async () => repository,
    handovers: async () => [],
    news: async () => ({ added: [], removed: [] }),
    async list() {
      if (state.failure) throw state.failure;
      return { repository, backups: kept.map(({ backup }) => backup), unreadable: [] };
    },
    async read(_at, id) {
      const found = kept.find(({ backup }) => backup.id === id);
      if (found === undefined) throw new HoldfastError('unknown-backup', 'There is none');
      return found;
    },
    write(_at, { header, definition, disks }) {
      if (state.failure) return { done: Promise.reject(state.failure), cancel() {} };
      const sizes = disks.map(({ name, sizeBytes }) => ({ name, sizeBytes }));
      const backup = {
        ...header,
        ...projectIn(definition),
        ...absentDisksIn(definition, sizes),
        disks: sizes,
        readBytes: 0,
        storedBytes: 0,
        incremental: false,
        damaged: false,
      };
      kept.push({ backup, definition });
      return finished(backup);
    },
    restore: () => finished(null),
    holding: (_at, _backups, work) => work(),
    async annotate(at, id, change) {
      const found = await port.read!(at, id);
      kept[kept.indexOf(found)] = { ...found, backup: annotated(found.backup, change) };
      return null;
    },
  };
  for (const { virtual } of cluster.machines) virtual.repositories = port as Required<typeof port>;
  return state;
}

function accessOf(cluster: Cluster): Access {
  const { host, name, virtual } = cluster.machine('host-1');
  const { settings } = host!;
  return createAccess({
    ...offlineSignIn,
    self: name,
    settings: {
      get: settings.get.bind(settings),
      all: settings.all.bind(settings),
      isDamaged: () => false,
      onChange: (listener) => settings.onChange(listener),
      set: (...entry) => cluster.wait(settings.set(...entry)),
      edit: (...edit) => cluster.wait(settings.edit(...edit)),
      change: (...change) => cluster.wait(settings.change(...change)),
    },
    random: createRandom(),
    secrets: createSecrets({ N: 16, r: 1, p: 1 }),
    clock: { now: () => cluster.now(), wallTime: () => virtual.wallTimeMs },
    addEvent: (event) => host!.addEvent(event),
  });
}

/** Reads a stream up to the end of its recent events. */
async function textOf(response: IncomingMessage): Promise<string> {
  let text = '';
  for await (const chunk of response) {
    text += String(chunk);
    if (/^: live/m.test(text) || response.headers['content-type']?.includes('ndjson')) break;
  }
  return text;
}

function httpsClient(url: string, ca: string, token: string) {
  async function open(route: string, body?: unknown, more: object = {}): Promise<IncomingMessage> {
    const [method, path] = route.split(' ');
    const type = body === undefined ? {} : { 'content-type': 'application/json' };
    const headers = { authorization: `Bearer ${token}`, ...type, ...more };
    const sent = request(url, { method, path, ca, servername: 'host-1', headers });
    sent.on('error', () => {}).end(JSON.stringify(body));
    return (await Promise.race([once(sent, 'response'), once(sent, 'upgrade')]))[0];
  }
  async function call(...args: Parameters<typeof open>) {
    const response = await open(...args);
    const text = await textOf(response);
    return {
      status: response.statusCode,
      text,
      body: /^[[{]/.test(text) ? JSON.parse(text) : null,
    };
  }
  return Object.assign(call, { open });
}

export async function twoProjects(
  webFolder = import.meta.dirname,
  cluster = new Cluster({ hosts: 3 }),
) {
  const repository = addRepository(cluster);
  const world = await served(cluster);
  const { manager, socketPath, run } = world;
  const [access, pem] = [accessOf(cluster), await hostCredentials()];
  const https = {
    url: null,
    webFolder,
    address: '127.0.0.1',
    port: 0,
    announce: async () => {},
    credentials: async () => pem,
  };
  await world.server.close();
  await world.serve({ remote: { host: 'host-1', access, https, hostUrls: () => [] } });
  await access.setEnabled(true);
  const url = (await createClient([socketPath]).call('GET /v1/cluster/remote-access')).url ?? '';
  await manager.namedRepositories.add({ name: 'nas', location: '/shared/nas' });
  await access.users.create({ name: 'ann', role: 'none', password });
  await run('project create shop --networks br0:20-29 --repositories nas');
  await run('project create secret-team --networks br1 --repositories nas');
  await run('project grant shop --user ann --role operator');
  const as = ({ token }: { token: string }) => httpsClient(url, pem.ca, token);
  const ann = as(await access.logins.login('ann', password, 'set-up'));
  async function ended({ id }: { id: string }) {
    for (;;) {
      const task = await manager.tasks.get(id);
      if (hasTaskEnded(task)) return task;
    }
  }
  return {
    ...world,
    repository,
    access,
    url,
    ca: pem.ca,
    as,
    ann,
    ended,
    settings: cluster.machine('host-1').host!.settings,
  };
}
