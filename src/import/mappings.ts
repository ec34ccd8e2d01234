// Translates the networks and disk locations of the old host by the user's mappings.

import { definedOf } from '../model/json.ts';
import { unescapedName } from './escaped-names.ts';
import { type Content, type ForeignNic, invalid, type Location } from './foreign-vm.ts';

/** From a name in the definition to what replaces it. */
export type Mapping = Readonly<Record<string, string>>;

export type Attachment =
  | {
      readonly bridge: string;
      readonly vlan?: number;
      readonly vlans?: readonly string[];
      /** The group that the mapping names, or `none`. */
      readonly firewall?: string;
    }
  | { readonly user: true };

/** What a network is mapped to. `user` and `none` match as bridges. */
export const networkTargetPattern =
  '(\\w[\\w.-]{0,14})(?:,vlan=(\\d{1,4}|none))?(?:,vlans=(\\d[\\d,-]*|none))?(?:,firewall=([\\w.-]{1,64}))?';

export type Place =
  | { readonly kind: 'file'; readonly path: string; readonly isReplaced?: true }
  | Extract<Location, { kind: 'member' }>
  | { readonly kind: 'image'; readonly storage: string; readonly image: string }
  | { readonly kind: 'empty' | 'none' | 'unmapped' };

/** Looks up names, and remembers which entries were of use. */
export class Mapper {
  readonly #entries: ReadonlyMap<string, string>;
  readonly #used = new Set<string>();
  readonly #exists: (path: string) => boolean;

  constructor(mapping: Mapping = {}, exists: (path: string) => boolean = () => false) {
    this.#exists = exists;
    this.#entries = new Map(Object.entries(mapping));
  }

  get unused(): string[] {
    return [...this.#entries.keys()].filter((key) => !this.#used.has(key));
  }

  names(nic: ForeignNic): boolean {
    return this.#entries.has(nic.label);
  }

  /** Returns null for a card that is to be left out, and undefined if it needs a mapping. */
  attachment(nic: ForeignNic): Attachment | null | undefined {
    const to = this.#get(nic.label) ?? this.#ofNetwork(nic.network) ?? this.#get('*');
    if (to === 'none') return null;
    if (to === 'user' || (to === undefined && nic.attachment === 'user')) return { user: true };
    const own = definedOf({ vlan: nic.vlan, vlans: nic.vlans });
    if (to === undefined) return nic.attachment && { bridge: nic.network, ...own };
    const [, bridge, vlan, vlans, firewall] =
      new RegExp(`^${networkTargetPattern}$`).exec(to) ?? [];
    if (bridge === undefined) {
      throw invalid(
        `The mapping of ${nic.network}: expected BRIDGE[,vlan=N][,vlans=LIST][,firewall=GROUP], user or none, found ${JSON.stringify(to)}`,
      );
    }
    return {
      bridge,
      ...definedOf({
        vlan: vlan === 'none' ? undefined : vlan === undefined ? own.vlan : Number(vlan),
        vlans: vlans === 'none' ? undefined : (vlans?.split(',') ?? own.vlans),
      }),
      ...(firewall && { firewall }),
    };
  }

  place({ label, location }: Content): Place {
    const to = this.#get(label);
    if (to === undefined) return this.locate(location);
    const volume = location.kind === 'volume' ? location.volume : undefined;
    return special(label, to, volume) ?? { kind: 'file', path: to, isReplaced: true };
  }

  locate(location: Location): Place {
    if (location.kind === 'elsewhere') return { kind: 'unmapped' };
    if (location.kind === 'path') return this.#atPath(location.path);
    if (location.kind !== 'volume') return location;
    const defaultPlace = this.#inStorage(location, location.file);
    if (location.otherFile === undefined) return defaultPlace;
    const places = [defaultPlace, this.#inStorage(location, location.otherFile)];
    return places.find((one) => one.kind === 'file' && this.#exists(one.path)) ?? defaultPlace;
  }

  #inStorage(
    { storage, volume, defaultFolder }: Location & { kind: 'volume' },
    file: string,
  ): Place {
    const to = this.#get(storage);
    if (to !== undefined)
      return special(storage, to, volume) ?? { kind: 'file', path: joined(to, file) };
    return defaultFolder === undefined
      ? { kind: 'unmapped' }
      : this.#atPath(joined(defaultFolder, file));
  }

  /** The longest folder or file that matches decides. */
  #atPath(path: string): Place {
    const [from] = [...this.#entries.keys()]
      .filter((key) => key.startsWith('/') && `${path}/`.startsWith(joined(key, '')))
      .sort((a, b) => b.length - a.length);
    const to = from === undefined ? undefined : this.#get(from);
    if (from === undefined || to === undefined) return { kind: 'file', path };
    const rest = path.slice(joined(from, '').length);
    return (
      special(from, to, path.split('/').at(-1)) ?? {
        kind: 'file',
        path: rest === '' ? to : joined(to, rest),
      }
    );
  }

  /** The definition and the mapping may each have the name as vSphere escapes it. */
  #ofNetwork(name: string): string | undefined {
    const spellings = [name, unescapedName(name)];
    const key = [...this.#entries.keys()].find((it) => spellings.includes(unescapedName(it)));
    return this.#get(name) ?? this.#get(key ?? name);
  }

  #get(key: string): string | undefined {
    this.#used.add(key);
    return this.#entries.get(key);
  }
}

const joined = (folder: string, name: string): string =>
  `${folder.endsWith('/') ? folder : `${folder}/`}${name}`;

export const isSpecialTarget = (to: string): boolean => to === 'none' || to.startsWith('ceph:');

/** Reads `none` and `ceph:STORAGE[/IMAGE]`. */
function special(from: string, to: string, volume: string | undefined): Place | null {
  if (!isSpecialTarget(to)) return null;
  if (to === 'none') return { kind: 'none' };
  const [, storage, image = volume] = /^ceph:([a-z0-9-]+)(?:\/([^/]+))?$/.exec(to) ?? [];
  if (storage !== undefined && image !== undefined) return { kind: 'image', storage, image };
  throw invalid(`The mapping of ${from}: expected ceph:STORAGE/IMAGE, found ${JSON.stringify(to)}`);
}
