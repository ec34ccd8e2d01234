// The command line: what is said, where, and with which exit status.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { readConfig } from '../../../src/daemon/config.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import { hostId } from '../../../src/model/ids.ts';
import { Cluster } from '../../support/cluster.ts';
import { patiently } from '../patience.ts';
import { runCaptured, testFolder } from './run-cli.ts';
import { type Served, served } from './served-cluster.ts';

/** Without a host: the context names a socket that does not exist. */
function alone(line: string) {
  const context = join(testFolder(), 'context');
  writeFileSync(context, 'sockets: [none.sock]');
  return runCaptured(line.split(' '), { env: { HOLDFAST_CONTEXT: context } });
}

const devices = [{ name: '/mnt/nvme1', class: 'fast', diskBytes: 2 ** 40 }] as const;
const create = 'vm create web --memory 96MiB --disk 256MiB';

describe('exit status 2, one line what, one line what to do', () => {
  it.each<[string, string, RegExp]>([
    ['an unknown command', 'vm crate', /unknown command 'crate'/i],
    ['an unknown option', 'vm list --al', /unknown option '--al'/i],
    ['a missing argument', 'vm show', /missing required argument 'name'/i],
    ['an argument too many', 'vm list x', /too many arguments/i],
    ['a missing option', 'host run', /required option '--config <file>' not specified/i],
    ['a wrong format', 'vm list --output xml', /Allowed choices are table, json/],
    ['no size', 'vm create a --memory much --disk 1GiB', /Expected a size such as/],
    ['a negative size', 'vm create a --memory -5MiB --disk 1GiB', /'-5MiB' is invalid/],
    ['a negative disk', 'vm create a --memory 96MiB --disk -1', /'-1' is invalid/],
    ['too little memory', 'vm create a --memory 1 --disk 1GiB', /from 16MiB to 8TiB/],
    ['an odd disk', 'vm create a --memory 96MiB --disk 2000001', /multiple of 4096/],
    ['a bad name', 'vm create a:b --memory 96MiB --disk 1GiB', /'a:b' is invalid/],
    ['no memory', 'vm create a --disk 1GiB', /--memory is missing/],
    ['no name', 'vm create --memory 96MiB --disk 1GiB', /name of the VM is missing/],
    ['more vCPUs than QEMU takes', `${create} --cpus 255`, /whole number from 1 to 254/],
    ['no processor', `${create} --cpus 0`, /whole number from 1 to 254/],
    ['too few hosts', 'demo --hosts 2', /whole number from 3 to 9/],
    [
      'two tokens',
      'host join --token a --token-file b --name n --dir d --storage-address a:1 --ha-address a:2',
      /Either --token or --token-file/,
    ],
    ['no context file', 'vm list --context /nowhere/context', /cannot be read/],
    ['context and socket', 'vm list --context a --socket b', /exclude each other/],
  ])('%s', async (_what, line, message) => {
    const { status, out, err } = await alone(line);
    expect(err).toMatch(message);
    expect(err.trimEnd().split('\n')).toHaveLength(2);
    expect(err).toMatch(/^error: /);
    expect({ status, out }).toEqual({ status: 2, out: '' });
  });

  it('a stop of nothing', async () => {
    const { status, err } = await runCaptured(['demo', '--stop']);
    expect([status, err]).toEqual([2, expect.stringContaining('--stop needs --context')]);
  });

  it('is JSON with --output json', async () => {
    const { status, out, err } = await alone('vm show --output json');
    expect({ status, out }).toEqual({ status: 2, out: '' });
    expect(JSON.parse(err)).toEqual({
      error: {
        code: 'wrong-usage',
        message: "Missing required argument 'name'.",
        todo: expect.stringMatching(/--help/),
      },
    });
  });

  it('shows help where a command is missing, on standard error', async () => {
    const { status, out, err } = await alone('vm');
    expect({ status, out }).toEqual({ status: 2, out: '' });
    expect(err).toMatch(/create .*\n\s+start/s);
  });

  it('help that was asked for is no error', async () => {
    const { status, out, err } = await alone('vm create --help');
    expect({ status, err }).toEqual({ status: 0, err: '' });
    expect(out).toMatch(/--memory <size>/);
    expect(await alone('--version')).toMatchObject({ status: 0, out: '0.9.0\n' });
  });
});

describe('exit status 1', () => {
  it('says what the host said', async () => {
    const { run } = await served();
    expect(await run('vm show nobody')).toEqual({
      status: 1,
      out: '',
      err: 'error: There is no VM nobody\nRun `holdfast vm list` to see the VMs that this host knows.\n',
    });
  });

  it('as JSON too', async () => {
    const { run, addVm } = await served();
    await addVm('web');
    const { status, out, err } = await run(`${create} --output json`);
    expect({ status, out }).toEqual({ status: 1, out: '' });
    expect(JSON.parse(err).error).toMatchObject({ code: 'name-in-use', todo: '' });
  });

  it('prints no hint line where there is no hint', async () => {
    const { run, addVm } = await served();
    await addVm('web');
    expect((await run(create)).err).toMatch(/^creating web \.\.\.\nerror: .*already.*\n$/);
  });

  it('sets and gets metadata, and fails where some VM was not changed', async () => {
    const { run, json, addVm, crash } = await served();
    await addVm('web');
    await addVm('db');
    await addVm('lost', { policy: 'single', hosts: [hostId('host-3')] });
    await crash('host-3');
    const set = await run('vm metadata set backup last {"n":1} web db');
    expect(set).toMatchObject({ status: 0, err: '' });
    expect(set.out).toMatch(/^web +set\ndb +set$/m);
    const some = await run('vm metadata set b k null web gone --expected null');
    expect(some.status).toBe(1);
    expect(some.out).toMatch(/^web +set\ngone +There is no VM gone/m);
    for (const unmet of ['--expected null', '--revision 700']) {
      expect((await run(`vm metadata set backup last 2 web ${unmet}`)).status).toBe(1);
    }
    expect((await run('vm metadata get backup last web lost')).out).toMatch(
      /^.*\nweb +\d+ +\{"n":1\}\nlost +inaccessible\n/,
    );
    expect((await json('vm metadata get backup last')).values).toHaveLength(2);
    expect((await run('vm metadata set b k { web')).status).toBe(2);
  });

  it('gives each disk its policy, and takes back that it is required', async () => {
    const { manager, run } = await served();
    await run(`${create} --disk 1GiB,policy=single,required=no`);
    expect(manager.vm('web').spec.disks).toMatchObject([
      { sizeBytes: 2 ** 28, policy: { failuresToTolerate: 1 } },
      { sizeBytes: 2 ** 30, policy: { failuresToTolerate: 0 }, required: false },
    ]);
    for (const disk of ['1GiB,size=2', '1GiB,required=maybe', ',required=no']) {
      expect((await run(`${create} --disk ${disk}`)).status).toBe(2);
    }
    expect((await run('vm set web --disk disk1 --required yes')).out).toBe(
      'VM web requires disk1.\n',
    );
    expect(manager.vm('web').spec.disks[1]).not.toMatchObject({ required: false });
  });

  it('boots what is on a disk that is there already, and nothing else unasked: the built-in guest writes to it', async () => {
    const { manager, run, json, file } = await served();
    const boot = async (line: string) => (await json(`vm create ${line}`)).spec.boot;
    expect(await boot('a --memory 1GiB --disk path=/mnt/a.qcow2')).toBe('disk');
    expect(await boot('b --memory 1GiB --disk path=/mnt/b.qcow2 --boot counter')).toBe('counter');
    const old = file('vm.yaml', 'name: old\nmemory: 1GiB\ndisks: [{path: /mnt/old.qcow2}]\n');
    expect(await boot(`-f ${old}`)).toBe('disk');
    const set = await run('vm set old --boot counter');
    expect(set.out).toBe('VM old will boot counter at its next start.\n');
    expect(manager.vm('old').spec.boot).toBe('counter');
    for (const half of ['old', 'old --disk disk1', 'old --required no'])
      expect((await run(`vm set ${half}`)).status).toBe(2);
  });

  it('takes disks at paths, of any name, and says that they stay', async () => {
    const { run } = await served();
    for (const disk of ['path=', 'path=a', 'path=/a/', 'path=/a/../b', 'path=/a,format=vmdk']) {
      expect((await run(`${create} --disk ${disk}`)).status).toBe(2);
    }
    await run([...create.split(' '), '--disk', 'path=/a,b c/d.img']);
    expect((await run('vm remove web')).out).toBe('Removed VM web. Not deleted: /a,b c/d.img.\n');
    await run(`${create} --disk path=/a,b.img,format=qcow2`);
    expect((await run('vm list')).out).toContain('256 MiB + /a,b.img');
    expect((await run('vm show web')).out).toMatch(
      /\nDISK +PATH +FORMAT\ndisk1 +\/a,b\.img +qcow2\n$/,
    );
  });

  it('gives a disk another policy, and says what is to be done for it', async () => {
    const { run, json } = await served();
    await run(`${create},policy=single`);
    expect((await run('disk set-policy web/disk0 mirror')).out).toMatch(
      /^Set the policy of web\/disk0 to mirror\. The copies that it needs are being made .*`holdfast object show web\/disk0`/,
    );
    const again = await json('disk set-policy web/disk0 mirror');
    expect(again).toMatchObject({ vmName: 'web', label: 'disk0' });
    expect((await run('disk set-policy web mirror')).status).toBe(2);
  });

  it('lists objects and draws one', async () => {
    const { manager, run, json, addVm, crash } = await served(new Cluster({ hosts: 3, devices }));
    await addVm('web');
    await crash('host-2', 'host-3');
    expect((await run('object list')).out).toMatch(
      /^web\/disk0 +4 MiB +1 failure +1 of 2 +1 of 3 +inaccessible +\w/m,
    );
    expect((await run('disk list')).out).toMatch(/^web\/disk0 .* inaccessible /m);
    expect((await run('vm show web --details')).out).toMatch(
      /\ndisk0 +4 MiB +1 failure +host-1 host-2 host-3 +host-1:active host-2:absent +.*host-3/,
    );
    const tree = (await run('object show web/disk0')).out;
    expect(tree).toMatch(/^Accessible +no: .*host-3/m);
    const [first, second] = manager.object('web/disk0').components;
    expect(tree.slice(tree.indexOf('\n\n') + 2)).toBe(`\
web/disk0
├─ mirror 0
│  └─ stripe 0
│     └─ ${first?.component} on host-1, device /mnt/nvme1: active
├─ mirror 1
│  └─ stripe 0
│     └─ ${second?.component} on host-2, device /mnt/nvme1: absent
└─ voters, 2 of 3 needed
   ├─ host-1 (data): reachable
   ├─ host-2 (data): absent
   └─ host-3 (witness): absent
`);
    expect(await json('object list --vm web --problems')).toMatchObject([
      { label: 'namespace' },
      { label: 'disk0', vmName: 'web' },
    ]);
    expect((await run('object show web/disk7')).status).toBe(1);
  });

  it('makes, shows and removes policies, and says what they need', async () => {
    const { run } = await served();
    const made = await run('policy create gold --failures-to-tolerate 2 --thick');
    expect(made).toMatchObject({ status: 0, err: '' });
    expect(made.out).toMatch(
      /^Created policy gold: tolerates 2 failures on 5 hosts, 1 stripe, thick/,
    );
    expect((await run('policy create gold --failures-to-tolerate 1')).err).toMatch(
      /Storage policy "gold" already exists/,
    );
    expect((await run('policy default gold')).status).toBe(0);
    const { out } = await run('policy list');
    expect(out).toMatch(/^mirror +1 failure +1 +thin +any +3 +2 +built in$/m);
    expect(out).toMatch(/^gold +2 failures +1 +thick +any +5 +3 +default$/m);
    expect((await run('policy show default')).out).toMatch(/^Policy gold: /);
    expect((await run('policy remove gold')).err).toMatch(/"gold" is the default/);
    expect((await run('policy remove mirror')).err).toMatch(/"mirror" is a built-in policy/);
    expect((await run('policy default single')).status).toBe(0);
    expect((await run('policy remove gold')).out).toBe('Removed policy gold.\n');
    expect((await run('policy show gold')).err).toMatch(/no storage policy "gold"/);
    const wrong = await run('policy create x --failures-to-tolerate 4');
    expect(wrong.status).toBe(2);
    const quick = 'policy create quick --failures-to-tolerate 1 --class';
    expect((await run(`${quick} fast`)).out).toMatch(
      /^Created policy quick: .*, on fast devices\.$/m,
    );
    expect((await run('policy list')).out).toMatch(/^quick +1 failure +1 +thin +fast +3 +2$/m);
    expect((await run(`${quick} cheap`)).status).toBe(2);
  });

  it('makes a policy with a replica on each of three hosts', async () => {
    const { run } = await served();
    const { out } = await run('policy create triple --replicas 3');
    expect(out).toContain('data survives 2 lost devices. A VM still needs 2 of the 3 hosts');
    expect((await run('policy create nothing')).status).toBe(2);
  });

  it('for an unknown policy, which only the host knows', async () => {
    const { run } = await served();
    const { status, err } = await run(`${create} --policy gold`);
    expect(status).toBe(1);
    expect(err).toMatch(/`policy` is "gold": expected one of the policies default, /);
  });

  it('where no host answers', async () => {
    const { status, err } = await alone('vm list');
    expect(status).toBe(1);
    expect(err).toMatch(/No host answers.*there is no such socket/);
  });

  it('keeps a message of many lines on one', async () => {
    const { manager, run } = await served();
    manager.createVm = () => Promise.reject(new HoldfastError('no-capacity', 'First\n  second'));
    expect((await run(create)).err).toMatch(/^creating web \.\.\.\nerror: First second\n.*\n$/);
  });
});

describe('vm', () => {
  it('create does what the options say', async () => {
    const { manager, run } = await served();
    const options =
      '--disk 1GiB --cpus 2 --policy mirror --boot disk --unprotected --storage-hosts';
    const said = await run([...`${create} ${options}`.split(' '), 'host-3, host-2,host-1']);
    const { id, spec } = manager.vm('web');
    expect(said).toEqual({
      status: 0,
      out: `Created VM web (id ${id}). It is powered off.\n`,
      err: 'creating web ...\n',
    });
    expect(spec).toMatchObject({
      memoryBytes: 96 * 2 ** 20,
      disks: [{ sizeBytes: 2 ** 28 }, { sizeBytes: 2 ** 30 }],
      cpus: 2,
      boot: 'disk',
      protected: false,
    });
    expect(manager.object('web/disk0').components).toMatchObject([
      { host: 'host-3' },
      { host: 'host-2' },
    ]);
  });

  it('create wants hosts with commas between them', async () => {
    const { status, err } = await alone(`${create} --storage-hosts h1,,h3`);
    expect(status).toBe(2);
    expect(err).toMatch(/Expected host names separated by commas/);
  });

  it('create boots the built-in guest unless told otherwise', async () => {
    const { manager, run } = await served();
    await run(create);
    expect(manager.vms()[0]?.spec).toMatchObject({ boot: 'counter' });
  });

  it('shows progress in place on a terminal, and none with JSON', async () => {
    const { run } = await served();
    const terminal = await run(create, { errIsTerminal: true });
    expect(terminal.err).toBe('\rcreating web ...\u001b[K\r\u001b[K');
    expect((await run('vm start web --output json')).err).toBe('');
  });

  it('starts, stops and removes', async () => {
    const { cluster, manager, run, addVm } = await served();
    await addVm('web');
    expect((await run('vm start web --on host-2')).out).toBe('VM web is running on host-2.\n');
    cluster.machine('host-2').guest('web').powerDown = () =>
      expect.unreachable('--force asks no guest');
    expect((await run('vm stop web --force')).out).toBe('VM web is off.\n');
    const { id } = manager.vm('web');
    expect((await run('--output json vm remove web')).out).toBe(
      `{\n  "removed": "web",\n  "binItem": "${id}"\n}\n`,
    );
    expect(manager.vms()).toEqual([]);
  });

  it('list and show, for people', async () => {
    const { run, addVm, runVm, crash } = await served();
    expect((await run('vm list')).out).toMatch(/^There are no VMs/);
    await addVm('web');
    const list = (await run('vm list')).out;
    expect(list).toMatch(/^NAME +STATE +HOST +READY +PROTECTION +MEMORY +DISKS +ADDRESSES +NOTE\n/);
    expect(list).toMatch(/\nweb +powered off +- +no +protected when it runs +96 MiB +4 MiB +-\n$/);
    expect((await run('vm show web')).out).toMatch(/^Name +web\n/);
    await runVm('db');
    await crash('host-2', 'host-3');
    await run('vm stop db --force');
    expect((await run('vm list')).out).toMatch(/\ndb .* inaccessible +96 MiB +4 MiB .*power-off/);
  });

  it('list and show, for programs', async () => {
    const { run, addVm } = await served();
    await addVm('web');
    expect(JSON.parse((await run('vm list --output json')).out)).toMatchObject([{ name: 'web' }]);
    const show = JSON.parse((await run('vm show web --output=json')).out);
    expect(show).toMatchObject({
      name: 'web',
      objects: [{ kind: 'namespace' }, { name: 'disk0' }],
    });
  });
});

describe('vm create -f', () => {
  const whole = `# a comment
name: web
memory: 96MiB
disks:
  - size: 256MiB
    policy: mirror
  - size: 1GiB
policy:
  failuresToTolerate: 0
  stripes: 2
priority: high
`;

  let host: Served;
  beforeEach(async () => {
    host = await served();
  });

  const createFrom = (text: string, ...more: string[]) =>
    host.run(['vm', 'create', ...more, '-f', host.file('vm.yaml', text)]);

  it('takes the VM from the file', async () => {
    expect((await createFrom(whole)).status).toBe(0);
    expect(host.manager.vms()[0]?.spec).toMatchObject({
      name: 'web',
      memoryBytes: 96 * 2 ** 20,
      disks: [
        { sizeBytes: 2 ** 28, policy: { failuresToTolerate: 1 } },
        { sizeBytes: 2 ** 30, policy: { failuresToTolerate: 0, stripes: 2 } },
      ],
      priority: 'high',
      boot: 'counter',
    });
  });

  it('with a disk that is there already', async () => {
    const one = whole.replace('size: 1GiB', 'path: /mnt/nfs/a b.img\n    format: raw');
    expect((await createFrom(one)).status).toBe(0);
    expect(host.manager.vms()[0]?.spec).toMatchObject({
      disks: [{ sizeBytes: 2 ** 28 }, { path: '/mnt/nfs/a b.img', format: 'raw' }],
    });
    for (const wrong of ['path: /a\n    size: 1GiB', 'format: raw']) {
      const text = whole.replace('size: 1GiB', wrong);
      expect((await createFrom(text)).err).toMatch(
        /:7: disks\[1\]: expected `size` \(a new disk\), `from` .* or `path`/,
      );
    }
  });

  it('with the hosts of its objects', async () => {
    const placed = `${whole}storageHosts: [host-3, host-2, host-1]\nobjectHosts:\n  disk1: [host-2]\n`;
    expect((await createFrom(placed)).status).toBe(0);
    expect(host.manager.object('web/disk0').components[0]?.host).toBe('host-3');
    expect(host.manager.object('web/disk1').voters).toEqual(['host-2']);
    const wrong = await createFrom(placed.replace('[host-2]', 'host-2, host-3'));
    expect(wrong.err).toMatch(/:14: objectHosts.disk1: expected a list of hosts/);
  });

  describe('with several VMs', () => {
    const vm = (name: string, more = '') =>
      `---\n{name: ${name}, memory: 1G, disks: [1G], ${more}}\n`;

    it('creates all, from several files too, and prints an array for programs', async () => {
      const files = `-f ${host.file('ab.yaml', vm('a') + vm('b'))} -f ${host.file('c.yaml', vm('c'))}`;
      const { out } = await host.run(`vm create ${files} -o json`);
      expect(JSON.parse(out)).toMatchObject([{ name: 'a' }, { name: 'b' }, { name: 'c' }]);
      const one = await createFrom(vm('d'), '-o', 'json');
      expect(JSON.parse(one.out)).toMatchObject({ name: 'd' });
    });

    it('creates none if one is invalid, or does not fit the cluster', async () => {
      const invalid = await createFrom(vm('a') + vm('b', 'cpus: 0') + vm('c', 'prio: 1'));
      expect(invalid.err).toMatch(/^error: \S+:4: cpus: .*\nerror: \S+:6: prio: .*\n$/);
      await host.addVm('b');
      const unfit = await createFrom(
        vm('a') + vm('b') + vm('c', 'policy: gold, storageHosts: [h9]'),
      );
      expect(unfit.err).toMatch(/VM b exists already; c: .* policy gold; c: there is no host h9/);
      expect([invalid.status, unfit.status, host.manager.vms().length]).toEqual([2, 1, 1]);
    });

    it('says which were created if a later one fails', async () => {
      const createVm = host.manager.createVm.bind(host.manager);
      host.manager.createVm = async (request) => {
        if (request.name === 'b') throw new HoldfastError('no-capacity', 'No space');
        return createVm(request);
      };
      const { status, err } = await createFrom(vm('a') + vm('b') + vm('c'));
      expect(err).toContain('error: b: No space. Created before it: a.\n');
      expect([status, host.manager.vms().map(({ name }) => name)]).toEqual([1, ['a']]);
    });
  });

  it('under another name', async () => {
    await createFrom(whole, 'other');
    expect(host.manager.vms()[0]?.spec).toMatchObject({ name: 'other' });
  });

  it.each<[string, string, string, RegExp]>([
    [
      'an unknown key',
      'priority: high',
      'prority: high',
      /:11: prority: unknown key, did you mean priority/,
    ],
    ['an unknown key inside', 'size: 1GiB', 'sze: 1GiB', /:7: disks\[1\]\.sze: unknown key/],
    ['a negative size', '96MiB', '-96MiB', /:3: memory: expected a size .*negative/],
    ['a size out of bounds', '1GiB', '1B', /:7: disks\[1\]\.size: expected a size from/],
    ['a wrong policy', 'stripes: 2', 'stripes: 99', /:10: policy.stripes: .* 1 to 12/],
    ['no YAML', 'memory: 96MiB', 'memory: [', /:\d+: invalid YAML/],
    ['a missing key', 'memory: 96MiB\n', '', /:2: memory: is missing; expected a size/],
    ['a bad name', 'name: web', 'name: w b', /:2: name: expected a name/],
  ])('names key and line: %s', async (_what, from, to, message) => {
    const { status, err } = await createFrom(whole.replace(from, to));
    expect(err).toMatch(message);
    expect(err).toMatch(/^error: \S+vm\.yaml:\d+: /);
    expect(status).toBe(2);
    expect(host.manager.vms()).toEqual([]);
  });

  it('refuses what is no map, what is not there, and options beside it', async () => {
    expect((await createFrom('- 1\n')).err).toMatch(/expected/);
    expect((await createFrom('')).status).toBe(2);
    expect((await host.run(`vm create -f ${host.folder}/none.yaml`)).err).toMatch(/cannot be read/);
    const both = await createFrom(whole, '--memory', '96MiB');
    expect(both).toMatchObject({
      status: 2,
      err: expect.stringMatching(/--file and --memory exclude/),
    });
  });
});

describe('cluster and hosts', () => {
  it('status and list', async () => {
    const { run, runVm, crash } = await served();
    await runVm('web');
    await runVm('db', 'host-2', { policy: 'single', hosts: [hostId('host-2')] });
    await crash('host-2');
    const status = (await run('cluster status')).out;
    expect(status).toMatch(/Master +host-1\n/);
    expect(status).toMatch(/host-2 +down +unreachable/);
    expect(status).toContain('VM db is down and waits for disks that are out of reach.');
    expect((await run('cluster status --details')).out).toMatch(/db +storage +.*host-2/);
    expect((await run('host list')).out).toMatch(
      /^NAME +STATE .*\nhost-1 +master +reachable +1 +8 +8 GiB/,
    );
    expect(JSON.parse((await run('cluster status --output json')).out)).toMatchObject({
      master: 'host-1',
    });
  });

  it('status --check fails while there is a warning that is not ignored', async () => {
    const { run, crash } = await served();
    expect((await run('cluster status --check')).status).toBe(0);
    await crash('host-2');
    expect((await run('cluster status')).status).toBe(0);
    const checked = await run('cluster status --check');
    expect(checked).toMatchObject({ status: 1, err: '' });
    expect(checked.out).toMatch(/^warning host-down: host-2 is down \(since.*\n {2}\w.*\n/);
    const ignoring = async (codes: string) =>
      (await run(`cluster status --check --ignore ${codes}`)).status;
    expect(await ignoring('vm-degraded,host-down')).toBe(0);
    expect(await ignoring('vm-degraded')).toBe(1);
    expect(await ignoring('host-dwon')).toBe(2);
  });

  it('a protected VM without full redundancy does not look safe, and a restart is explained', async () => {
    const { run, runVm, crash } = await served();
    await runVm('web', 'host-2');
    await runVm('db', 'host-1', { policy: 'single', hosts: [hostId('host-1')] });
    await crash('host-2');
    for (const [name, word] of Object.entries({ web: 'degraded', db: 'not redundant' })) {
      expect((await run('vm list')).out).toMatch(new RegExp(`${name} .* ${word} `));
      expect((await run(`vm show ${name}`)).out).toMatch(
        new RegExp(`Protection +${word}\nSurvives a failure +no: .*host-1`),
      );
    }
    expect((await run('vm show web --details')).out).toMatch(
      /Restarted +2026-01-01 [\d:]+ by host-\d in term \d+: its host was unreachable on both networks\n +.*host-2/,
    );
  });

  it('show one host with its devices', async () => {
    const { cluster, run } = await served(new Cluster({ hosts: 3, devices }));
    cluster.machine('host-1').virtual.device('/mnt/nvme1').disk.pull();
    cluster.machine('host-2').disk.isFailed = true;
    await cluster.run(12_000);
    const list = (await run('host list')).out;
    expect(list).toMatch(/^host-1 .* device \/mnt\/nvme1: \w/m);
    expect(list).toMatch(/^host-2 +\w+ +failed .*the device does not answer/m);
    const { out } = await run('host show host-1');
    expect(out).toMatch(/^State +master$/m);
    expect(out).toMatch(/^main +large +ok +64 GiB +64 GiB +0 +plain +[\d.]+ ms +- +-$/m);
    expect(out).toMatch(/^\/mnt\/nvme1 +fast +failed +- +- +0 +unknown +- +- +- +\w/m);
    expect((await run('host show host-9')).err).toMatch(/The cluster has no host host-9/);
  });

  it('token', async () => {
    const { run } = await served();
    expect((await run('host token')).out).toBe('join\n');
    expect(JSON.parse((await run('host token --output json')).out)).toEqual({
      token: 'join',
    });
  });

  it('init makes a host that can be run, and does not touch a folder in use', async () => {
    const dir = join(testFolder(), 'h1');
    const args = ['cluster', 'init', '--dir', dir, '--host', 'host-1'];
    const addresses = ['--storage-address', '127.0.0.1:7440', '--ha-address', '127.0.0.1:7441'];
    const made = await runCaptured([...args, ...addresses, '--output', 'json']);
    expect(made).toMatchObject({ status: 0, err: '' });
    const { cluster, host, config } = JSON.parse(made.out);
    expect({ cluster, host }).toEqual({ cluster: 'holdfast', host: 'host-1' });
    expect(await readConfig(config)).toMatchObject({ name: 'host-1', cluster: 'holdfast' });
    const again = await runCaptured([...args, ...addresses]);
    expect(again).toMatchObject({
      status: 1,
      err: expect.stringMatching(/exists and is not empty/),
    });
  });

  it('add-device takes a plain directory with --skip-mount-check', async () => {
    const [dir, device] = [join(testFolder(), 'h1'), join(testFolder(), 'device')];
    const addresses = ['--storage-address', '127.0.0.1:7440', '--ha-address', '127.0.0.1:7441'];
    await runCaptured(['cluster', 'init', '--dir', dir, '--host', 'h1', ...addresses]);
    mkdirSync(device);
    const add = [
      'host',
      'add-device',
      device,
      '--class',
      'fast',
      '--config',
      join(dir, 'config.yaml'),
    ];
    expect((await runCaptured(add)).err).toMatch(/Nothing is mounted at .*\n.*--skip-mount-check/);
    expect(await runCaptured([...add, '--skip-mount-check'])).toMatchObject({ status: 0, err: '' });
  });

  it('join refuses what is no token', async () => {
    const { folder, file } = await served();
    const token = file('token', 'nonsense\n');
    const args = ['--name', 'host-2', '--dir', join(folder, 'h2')];
    const addresses = ['--storage-address', '127.0.0.1:7442', '--ha-address', '127.0.0.1:7443'];
    const { status, out } = await runCaptured([
      'host',
      'join',
      '--token-file',
      token,
      ...args,
      ...addresses,
    ]);
    expect({ status, out }).toEqual({ status: 1, out: '' });
  });
});

describe('the context', () => {
  it('is a file, by option or environment, with paths from its folder', async () => {
    const { file } = await served();
    const context = file('context', '\ufeffsockets: [dead.sock, api.sock]\r\n---\r\n');
    expect((await runCaptured(['host', 'list', '--context', context])).status).toBe(0);
    const env = { HOLDFAST_CONTEXT: context };
    expect((await runCaptured(['host', 'list'], { env })).status).toBe(0);
  });

  it('is the usual file otherwise', async () => {
    const { folder, file } = await served();
    mkdirSync(join(folder, '.config/holdfast'), { recursive: true });
    file('.config/holdfast/context', JSON.stringify({ sockets: [join(folder, 'api.sock')] }));
    expect((await runCaptured(['host', 'list'], { env: { HOME: folder } })).status).toBe(0);
  });

  it('is checked', async () => {
    const { file } = await served();
    const context = file('context', 'socket: api.sock\n');
    const { status, err } = await runCaptured(['host', 'list', '--context', context]);
    expect(status).toBe(2);
    expect(err).toMatch(/context:1: socket: unknown key, did you mean sockets/);
  });
});

describe('events', () => {
  it('are followed until nobody reads any more', async () => {
    const { cluster, run, emit } = await served();
    emit('one');
    const closed = new AbortController();
    let out = '';
    const running = run(['events', '--output', 'json'], {
      closed: closed.signal,
      out: (text) => {
        out += text;
        if (out.includes('"two"')) closed.abort();
      },
    });
    await expect.poll(() => out, patiently).toContain('"one"');
    emit('two');
    await cluster.run(2000);
    expect((await running).status).toBe(0);
    expect(
      out
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line).text)
        .slice(-2),
    ).toEqual(['one', 'two']);
  });

  it('fail where no host answers', async () => {
    expect((await alone('events')).status).toBe(1);
  });
});
