// A real Samba domain controller and a real OpenLDAP server. They take the standard ports, so the suite needs a network
// namespace of its own.

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Attribute, Change, Client } from 'ldapts';
import { until } from '../../e2e/support/real-cluster.ts';

export const userPassword = 'Pässword of a user 1';
export const bindPassword = 'Password to bind 2';
const adminPassword = 'Password of the admin 3';
export const baseDn = 'DC=corp,DC=test';
const url = 'ldaps://127.0.0.1';

const script = (name: string, ...args: string[]) =>
  promisify(execFile)(join(import.meta.dirname, name), args);

abstract class Server {
  readonly folder = mkdtempSync(join(tmpdir(), 'hf-ldap-'));
  readonly caFile = join(this.folder, 'ca.crt');
  abstract readonly bindDn: string;
  protected abstract readonly adminDn: string;
  protected abstract readonly command: readonly [string, ...string[]];
  #process: ChildProcess | undefined;

  get settings() {
    const ca = readFileSync(this.caFile, 'utf8');
    return { servers: [url], ca, bindDn: this.bindDn, bindPassword, baseDn };
  }

  protected async prepare(): Promise<void> {
    if (Object.keys(networkInterfaces()).join() !== 'lo')
      throw new Error('This suite needs its own network namespace: run `make test-ldap`');
    await script('certificates.sh', this.folder);
  }

  async start(): Promise<void> {
    const [program, ...args] = this.command;
    const child = spawn(program, args, { stdio: ['pipe', 'ignore', 'inherit'] });
    this.#process = child;
    await until(`${program} answers`, () => {
      if (child.exitCode !== null) throw new Error(`${program} has ended`);
      return this.asAdmin(async () => true).catch(() => false);
    });
  }

  signal(signal: NodeJS.Signals): void {
    this.#process?.kill(signal);
  }

  async stop(): Promise<void> {
    if (this.#process?.kill('SIGKILL')) await once(this.#process, 'exit');
  }

  async remove(): Promise<void> {
    await this.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }

  async asAdmin<Result>(work: (client: Client) => Promise<Result>): Promise<Result> {
    const client = new Client({ url, tlsOptions: { ca: this.settings.ca } });
    try {
      await client.bind(this.adminDn, adminPassword);
      return await work(client);
    } finally {
      await client.unbind();
    }
  }

  /** Returns the entry's DN. */
  async add(dn: string, entry: Record<string, string | string[] | Buffer>): Promise<string> {
    const attributes = Object.entries(entry).map(
      ([type, value]) => new Attribute({ type, values: [value].flat() as string[] }),
    );
    await this.asAdmin((client) => client.add(dn, attributes));
    return dn;
  }

  replace(dn: string, type: string, ...values: string[] | Buffer[]): Promise<void> {
    const modification = new Attribute({ type, values });
    return this.asAdmin((client) =>
      client.modify(dn, new Change({ operation: 'replace', modification })),
    );
  }
}

export const unicodePassword = (text: string): Buffer => Buffer.from(`"${text}"`, 'utf16le');

export class Samba extends Server {
  readonly bindDn = 'holdfast@corp.test';
  protected readonly adminDn = 'Administrator@corp.test';
  protected readonly command = [
    'samba',
    '-i',
    '-M',
    'single',
    '-s',
    join(this.folder, 'etc/smb.conf'),
  ] as const;

  async create(): Promise<void> {
    await this.prepare();
    await script('provision.sh', this.folder, adminPassword);
    await this.start();
    await this.user('holdfast', 'holdfast', bindPassword);
  }

  user(name: string, cn = name, password = userPassword): Promise<string> {
    return this.add(`CN=${cn},CN=Users,${baseDn}`, {
      objectClass: 'user',
      sAMAccountName: name,
      unicodePwd: unicodePassword(password),
      userAccountControl: '512',
    });
  }

  group(name: string, member: string[], cn = name): Promise<string> {
    return this.add(`CN=${cn},CN=Users,${baseDn}`, {
      objectClass: 'group',
      sAMAccountName: name,
      member,
    });
  }
}

/** It takes a DN with an empty password for an anonymous bind, as Windows does. */
export class Slapd extends Server {
  readonly bindDn = `cn=holdfast,${baseDn}`;
  protected readonly adminDn = `cn=admin,${baseDn}`;
  readonly #config = join(this.folder, 'slapd.conf');
  protected readonly command = [
    'slapd',
    '-d0',
    '-f',
    this.#config,
    '-h',
    `${url} ldap://127.0.0.1 ldaps://127.0.0.2 ldap://127.0.0.2`,
  ] as const;

  async create(): Promise<void> {
    await this.prepare();
    this.#configure();
    await this.start();
    await this.add(baseDn, { objectClass: ['dcObject', 'organization'], o: 'corp' });
    for (const cn of ['holdfast', 'blind'])
      await this.add(`cn=${cn},${baseDn}`, {
        objectClass: 'person',
        sn: cn,
        userPassword: bindPassword,
      });
  }

  #configure(): void {
    const { folder } = this;
    const tls = [
      `TLSCertificateFile ${folder}/server.crt`,
      `TLSCertificateKeyFile ${folder}/server.key`,
    ];
    const lines = [
      ...['core', 'cosine', 'nis', 'inetorgperson'].map(
        (name) => `include /etc/ldap/schema/${name}.schema`,
      ),
      ...['modulepath /usr/lib/ldap', 'moduleload back_mdb', 'moduleload ppolicy'],
      ...tls,
      'allow bind_anon_dn',
      ...['database mdb', 'dbnosync', `suffix ${baseDn}`, `directory ${folder}`],
      ...[`rootdn ${this.adminDn}`, `rootpw "${adminPassword}"`],
      'access to attrs=userPassword by * auth',
      `access to attrs=entryUUID by dn.exact="cn=blind,${baseDn}" none by users read`,
      'access to * by users read',
      'overlay ppolicy',
    ];
    writeFileSync(this.#config, `${lines.join('\n')}\n`);
  }

  user(uid: string, cn = uid): Promise<string> {
    const objectClass = ['inetOrgPerson', 'shadowAccount'];
    return this.add(`cn=${cn},${baseDn}`, { objectClass, uid, sn: uid, userPassword });
  }

  group(cn: string, member: string[]): Promise<string> {
    return this.add(`cn=${cn},${baseDn}`, { objectClass: 'groupOfNames', member });
  }
}
