// Advice as data: a route of the API with its arguments. The CLI shows an action as a command, and the web UI as a button.

import { quote } from 'shlex';
import { formatSize } from '../quantities.ts';

/** The routes that advice may name, with their commands. Of several, the last one whose arguments are all given is printed.
 * Arguments that the command does not name become flags. */
const commands = {
  'GET /v1/vms': ['vm list'],
  'GET /v1/vms/:vm': ['vm show :vm'],
  'GET /v1/vms/:vm/why': ['vm why :vm'],
  'GET /v1/vms/:vm/logs': ['vm logs :vm'],
  'GET /v1/vms/:vm/survivors': ['vm recover :vm'],
  'POST /v1/cluster/recover': ['vm recover --all'],
  'PATCH /v1/vms/:vm': ['vm set :vm'],
  'POST /v1/vms/:vm/required': ['vm set :vm'],
  'POST /v1/vms/:vm/start': ['vm start :vm'],
  'POST /v1/vms/:vm/stop': ['vm stop :vm'],
  'POST /v1/vms/:vm/resume': ['vm resume :vm'],
  'POST /v1/vms/:vm/reboot': ['vm reboot :vm'],
  'POST /v1/vms/:vm/reset': ['vm reset :vm'],
  'POST /v1/vms/:vm/migrate': ['vm migrate :vm'],
  'POST /v1/vms/:vm/migrate/cancel': ['vm migrate :vm --cancel'],
  'GET /v1/migrations': ['vm migrations'],
  'POST /v1/vms/:vm/disks/:disk/policy': ['disk set-policy :vm/:disk :policy'],
  'POST /v1/vms/:vm/unpin': ['disk unpin :vm'],
  'POST /v1/vms/:vm/disks/:disk/move': ['disk move :vm/:disk --to STORAGE'],
  'POST /v1/vms/:vm/disks/:disk/accept': [
    'disk accept :vm/:disk --from HOST',
    'disk accept :vm/:disk --from :host',
  ],
  'DELETE /v1/vms/:vm/disks/:disk': ['disk remove :vm/:disk'],
  'GET /v1/snapshots': ['snapshot list'],
  'GET /v1/vms/:vm/snapshots': ['snapshot list :vm'],
  'DELETE /v1/vms/:vm/snapshots/:snapshot': ['snapshot remove :vm :snapshot'],
  'GET /v1/objects': ['object list', 'disk list :vm'],
  'GET /v1/objects/:object': ['object show :object'],
  'GET /v1/found-replicas': ['host list-found'],
  'GET /v1/storages': ['storage list'],
  'GET /v1/storages/:storage': ['storage show :storage'],
  'POST /v1/storages/:storage/default': ['storage default :storage'],
  'GET /v1/policies': ['policy list'],
  'POST /v1/policies/:policy/default': ['policy default :policy'],
  'DELETE /v1/policies/:policy': ['policy remove :policy'],
  'GET /v1/recycle-bin': ['bin list'],
  'GET /v1/images': ['image list'],
  'GET /v1/images/:image': ['image show :image'],
  'POST /v1/images': ['image add', 'image add :from'],
  'DELETE /v1/images/:image': ['image remove :image'],
  'GET /v1/backups': ['backup list'],
  'POST /v1/vms/:vm/live-restore/accept': ['backup live accept :vm'],
  'GET /v1/backup-schedules': ['backup schedule list', 'backup schedule list :vm'],
  'POST /v1/vms/:vm/backup-schedules/:schedule/run': ['backup schedule run :vm :schedule'],
  'POST /v1/vms/:vm/backup-schedules/:schedule/resume': ['backup schedule resume :vm :schedule'],
  'GET /v1/backup-jobs': ['backup job list', 'backup job show :job'],
  'POST /v1/backup-jobs/:job/run': ['backup job run :job'],
  'POST /v1/vms/:vm/backup-jobs/:job/run': ['backup job run :job :vm'],
  'POST /v1/backup-jobs/:job/resume': ['backup job resume :job'],
  'GET /v1/backup-repositories': ['backup repository list'],
  'PATCH /v1/backup-repositories/:repository': ['backup repository set :repository'],
  'POST /v1/backup-repositories/:repository/check': ['backup repository check :repository'],
  'GET /v1/standbys': ['standby list'],
  'GET /v1/standbys/:vm': ['standby show :vm'],
  'POST /v1/standbys/:vm/update': ['standby update :vm'],
  'GET /v1/hosts': ['host list', 'host show :host'],
  'GET /v1/hosts/:host/why': ['host why :host'],
  'POST /v1/hosts/tokens': ['host token'],
  'POST /v1/hosts/:host/confirm-off': ['host confirm-off :host'],
  'DELETE /v1/hosts/:host': ['host remove :host'],
  'PUT /v1/hosts/:host/fence-agent': [
    'host fence-agent set :host --address ADDRESS --username USER',
  ],
  'POST /v1/hosts/:host/fence-agent/test': ['host fence-agent test :host'],
  'PUT /v1/hosts/:host/site': ['site set :site :host'],
  'PUT /v1/sites/:site/maintenance': ['site maintenance :on :site'],
  'GET /v1/hosts/:host/maintenance': ['host maintenance status :host'],
  'PUT /v1/hosts/:host/maintenance': ['host maintenance :on :host'],
  'GET /v1/hosts/:host/devices/:device/drain': ['host drain-device :host :device --status'],
  'PUT /v1/hosts/:host/devices/:device/drain': ['host drain-device :host :device'],
  'DELETE /v1/hosts/:host/devices/:device/drain': ['host drain-device :host :device --cancel'],
  'POST /v1/hosts/:host/devices/:device/accept': ['host accept-device :host :device'],
  'DELETE /v1/hosts/:host/devices/:device': ['host remove-device :host :device'],
  'GET /v1/hosts/:host/update-log': ['cluster update log :host'],
  'GET /v1/cluster/ok-to-stop': ['host ok-to-stop :hosts'],
  'POST /v1/cluster/ca-key/share': ['host share-ca-key'],
  'GET /v1/cluster/ca': ['cluster rotate-ca status'],
  'GET /v1/cluster': ['cluster status'],
  'GET /v1/cluster/address': ['cluster address show'],
  'DELETE /v1/cluster/shutdown': ['cluster shutdown --cancel'],
  'GET /v1/cluster/encryption': ['cluster encryption'],
  'GET /v1/cluster/admission': ['cluster admission'],
  'PATCH /v1/cluster/admission': ['cluster admission'],
  'POST /v1/cluster/what-if': ['cluster what-if'],
  'GET /v1/cluster/balance': ['cluster balance'],
  'GET /v1/cluster/balance/disks': ['cluster balance --only disks'],
  'POST /v1/cluster/balance/disks': ['cluster balance --only disks --apply'],
  'GET /v1/cluster/upgrade': ['cluster upgrade status'],
  'POST /v1/cluster/upgrade/finish': ['cluster upgrade finish'],
  'GET /v1/network': ['network show'],
  'POST /v1/network/change/cancel': ['network cancel'],
  'POST /v1/cluster/update': ['cluster update'],
  'POST /v1/cluster/update/pause': ['cluster update pause'],
  'POST /v1/cluster/update/resume': ['cluster update resume'],
  'POST /v1/cluster/update/cancel': ['cluster update cancel'],
  'GET /v1/ha': ['ha status'],
  'POST /v1/ha/arm': ['ha arm'],
  'PUT /v1/ha/second-path': ['ha second-path :enabled'],
  'GET /v1/history': ['events'],
  'GET /v1/tasks': ['task list'],
  'POST /v1/tasks/:id/cancel': ['task cancel :id'],
  'GET /v1/firewall-groups': ['firewall list'],
  'GET /v1/firewall-groups/:group': ['firewall show :group'],
  'GET /v1/private-networks': ['private-network list'],
  'GET /v1/private-networks/:network': ['private-network show :network'],
  'GET /v1/shares': ['share list'],
  'GET /v1/device-pools': ['pool list'],
  'GET /v1/device-pools/:pool': ['pool show :pool'],
  'GET /v1/hosts/:host/passthrough-devices': ['pool devices :host'],
  'GET /v1/projects': ['project list'],
  'GET /v1/users': ['user list'],
  'GET /v1/tokens': ['token list'],
} as const;

export type ActionRoute = keyof typeof commands;

/** What advice may give beside the parameters of the path. `api/routes/call.ts` checks this against the route table. */
export interface ActionInputs {
  'GET /v1/vms/:vm/logs': { query?: { source: 'qemu' } };
  'POST /v1/cluster/recover': { body?: { acceptDataLoss: true } };
  'PATCH /v1/vms/:vm': { body: VmChange };
  'POST /v1/vms/:vm/required': { body: { disk: string; required: false } };
  'POST /v1/vms/:vm/start': { body?: { force: true } };
  'POST /v1/vms/:vm/stop': { body?: { force: true } };
  'POST /v1/vms/:vm/migrate': { body?: { to: string } };
  'POST /v1/vms/:vm/disks/:disk/policy': { body: { policy: string } };
  'POST /v1/vms/:vm/disks/:disk/accept': { body?: { host: string } };
  'DELETE /v1/vms/:vm/disks/:disk': { query?: { purge: true } };
  'GET /v1/objects': { query?: { vm?: string; problems?: true } };
  'PUT /v1/hosts/:host/site': { body?: { site: string } };
  'POST /v1/images': { body?: { from: string } };
  'GET /v1/backup-schedules': { query?: { vm: string } };
  'GET /v1/backup-jobs': { job?: string };
  'GET /v1/hosts': { host?: string };
  'PUT /v1/hosts/:host/maintenance': { body: { on: boolean } };
  'PUT /v1/sites/:site/maintenance': { body: { on: boolean } };
  'GET /v1/cluster/ok-to-stop': { query: { hosts: string } };
  'PATCH /v1/cluster/admission': { body: { action: 'warn' } };
  'PUT /v1/ha/second-path': { body: { enabled: true } };
  'GET /v1/history': { query?: { vm: string } };
}

type VmChange = Partial<
  Record<'protected' | 'template' | 'removalLock' | 'hugepages' | 'separateRequired', boolean> &
    Record<'cpus' | 'memoryBytes', number> &
    Record<'affinity' | 'together' | 'separate', null> &
    Record<'checks' | 'cpuFlags' | 'pci' | 'usb', []> & {
      boot: 'disk' | 'counter';
      cpuModel: string;
      separateBy: 'host';
      whenNetworkFails: 'migrate';
    }
>;

export type ParamNames<Path> = Path extends `${string}:${infer Name}/${infer Rest}`
  ? Name | ParamNames<Rest>
  : Path extends `${string}:${infer Name}`
    ? Name
    : never;

/** A parameter is undefined if the user must choose it. */
type Input<Route extends ActionRoute> = Record<ParamNames<Route>, string | undefined> &
  (Route extends keyof ActionInputs ? ActionInputs[Route] : unknown);

export interface Action {
  /** A host of a later release may send others. */
  readonly route: ActionRoute;
  /** Those of the path. For a list, the item that is meant. */
  readonly params: Readonly<Record<string, string>>;
  readonly query?: Readonly<Record<string, unknown>>;
  readonly body?: Readonly<Record<string, unknown>>;
}

export type ActionArguments<Route extends ActionRoute> =
  object extends Input<Route> ? [input?: Input<Route>] : [input: Input<Route>];

/** Takes its arguments like a client's `call`: `action('POST /v1/vms/:vm/stop', { vm, body: { force: true } })`. */
export function action<Route extends ActionRoute>(
  route: Route,
  ...[input]: ActionArguments<Route>
): Action {
  const { query, body, ...given }: Pick<Action, 'query' | 'body'> = input ?? {};
  const known = Object.entries<string>(given).filter(([, value]) => value !== undefined);
  return {
    route,
    params: Object.fromEntries(known),
    ...(query && { query }),
    ...(body && { body }),
  };
}

/** The command line that does the same. A shell reads each argument as one word. */
export function commandOf({ route, params, query, body }: Action): string {
  const values: Record<string, unknown> = { ...params, ...query, ...body };
  const namesIn = (form: string) => form.match(/(?<=:)\w+/g) ?? [];
  const forms: readonly string[] = commands[route] ?? [`api ${route.replaceAll(':', '')}`];
  const form =
    forms.findLast((it) => namesIn(it).every((name) => name in values)) ?? forms[0] ?? '';
  const words = form.replace(/:(\w+)/g, (_, name: string) => {
    const value = values[name] ?? name.toUpperCase();
    if (typeof value === 'boolean') return value ? 'on' : 'off';
    return shellWord(value);
  });
  const flags = Object.entries(values).filter(([key]) => !namesIn(form).some((it) => it === key));
  return ['holdfast', words, ...flags.map(([key, value]) => flagOf(key, value))].join(' ');
}

const flagNames: Readonly<Record<string, string>> = { separate: 'anti-affinity', checks: 'check' };

function flagOf(key: string, value: unknown): string {
  const name = flagNames[key] ?? key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  if (value === null || Array.isArray(value)) return `--unset ${name}`;
  if (['force', 'purge', 'problems', 'acceptDataLoss'].includes(key)) return `--${name}`;
  if (key === 'source') return `--${shellWord(value)}`;
  if (key === 'memoryBytes') return `--memory ${formatSize(Number(value))}`;
  return `--${name} ${typeof value === 'boolean' ? (value ? 'yes' : 'no') : shellWord(value)}`;
}

const shellWord = (value: unknown): string => quote(String(value));

/** What to do: a sentence, and the actions whose commands it quotes. It fits the options of a `HoldfastError`. */
export interface Hint {
  readonly hint: string;
  readonly actions: readonly Action[];
  readonly options?: readonly HintOption[];
}

/** An option of the refused request. The sentence has its `flag`, in whose place a form names its own field. */
export interface HintOption {
  /** Its key in the request. */
  readonly key: string;
  readonly flag: string;
}

/** For `advise`: advise`Give another name with ${option('name', '--as')}.` */
export function option(key: string, flag: string): Hint {
  return { hint: flag, actions: [], options: [{ key, flag }] };
}

/** The parts of a hint, in their order. An option that the text lacks is left out. */
export function splitAtOptions(text: string, options: readonly HintOption[]) {
  const parts: (string | HintOption)[] = [];
  let rest = text;
  for (const one of options) {
    const at = rest.indexOf(one.flag);
    if (at < 0) continue;
    parts.push(rest.slice(0, at), one);
    rest = rest.slice(at + one.flag.length);
  }
  return [...parts, rest];
}

/** Makes the sentence from its actions: advise`Stop it first: ${action('POST /v1/vms/:vm/stop', { vm })}.` */
export function advise(
  parts: TemplateStringsArray,
  ...values: readonly (string | number | Action | Hint)[]
): Hint {
  const pieces = values.map((value): Hint => {
    if (typeof value !== 'object') return { hint: String(value), actions: [] };
    return 'route' in value ? { hint: `\`${commandOf(value)}\``, actions: [value] } : value;
  });
  const options = pieces.flatMap((piece) => piece.options ?? []);
  return {
    hint: String.raw({ raw: parts }, ...pieces.map(({ hint }) => hint)),
    actions: pieces.flatMap(({ actions }) => actions),
    ...(options.length > 0 && { options }),
  };
}
