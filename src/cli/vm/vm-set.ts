// `holdfast vm set`: changes to an existing VM.

import { type Command, Option } from '@commander-js/extra-typings';
import { lossText } from '../../model/irreversible.ts';
import { listEdits } from '../../model/vm/settings/list-edits.ts';
import type { Setting } from '../../model/vm/settings/setting.ts';
import { isRemovable, keysWhere, settingOf } from '../../model/vm/settings/values.ts';
import type { NicChangeBody } from '../../schema/vm/devices.ts';
import type { VmChangeBody } from '../../schema/vm/vm-change.ts';
import { warnIfOneHost } from '../create/failover-warning.ts';
import { confirmLoss } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import { vmName } from '../shell/names.ts';
import type { Session } from '../shell/session.ts';
import { defined, oneOf } from '../shell/settings.ts';
import { changedText, warnOfLag } from '../tables/vm-devices.ts';
import { runBatch } from '../tasks/batch.ts';
import { affinityChange } from '../values/affinity-argument.ts';
import {
  bootArgument,
  each,
  nicArgument,
  nicChangeArgument,
  nicSecurityArgument,
  splitCardName,
} from '../values/device-arguments.ts';
import { yesOrNo } from '../values/quantity-arguments.ts';
import { selectingCommand, targetOf } from '../values/select-option.ts';
import {
  addSettingOptions,
  poolsArgument,
  removalOption,
  tagsArgument,
  withSettingsRead,
} from '../values/setting-options.ts';
import {
  addCloudInitOptions,
  type CloudInitOptions,
  cloudInitSettings,
  withCloudInitChange,
} from './cloud-init-change.ts';

/** Whether a VM can be without the setting. One whose default is a real value is set to that value instead. */
function canBeUnset(setting: Setting): boolean {
  if (setting.default === undefined) return isRemovable(setting);
  return setting.default === '' || setting.type.kind === 'list';
}

/** The settings that `--unset` takes, by the names of their options. */
const removable = Object.fromEntries(
  keysWhere(canBeUnset).map((key) => [new Option(settingOf(key).option).name(), key]),
);

const editedKeys = Object.keys(listEdits) as (keyof typeof listEdits)[];

const unsettable = [...Object.keys(removable), ...cloudInitSettings];

/** The command, with the options that do not follow from the table of settings. */
function setCommand(vm: Command) {
  return selectingCommand(vm, 'set')
    .description("Change a VM's name, size, hardware, cloud-init, tags or HA settings")
    .option('--name <name>', 'new name', vmName)
    .conflicts('select')
    .option(
      '--nic <card>',
      'change a network card: [nicN,] (default: nic0) and then any keys of `vm create`; the others stay, and KEY=none removes one (repeatable)',
      each(namedNic),
    )
    .option(
      '--set-nic <settings>',
      'change the address filter or the firewall of a card at once: [nicN,] and then any of filter=, ip=, floating=, allow=, firewall=, in= and out=; `none` removes one (repeatable)',
      each(nicSecurityArgument),
    )
    .option(
      '--add-nic <card>',
      'add a network card, also to a running VM (repeatable)',
      each(nicArgument),
    )
    .option('--remove-nic <nic>', 'remove a network card, such as nic1 (repeatable)', each(String))
    .option(
      '--boot <image>',
      '`disk`, or the name of a kernel in the host configuration',
      bootArgument,
    )
    .option(
      '--reset-efivars',
      'replace its UEFI variables, with their boot entries and keys, by the defaults',
    )
    .option('-y, --yes', 'with --reset-efivars: do not ask for confirmation at a terminal')
    .option(
      '--new-generation',
      'give it a new VM generation id, or its first one, at the next start',
    )
    .option('--add-tags <tags>', 'add tags', tagsArgument)
    .option('--remove-tags <tags>', 'remove tags', tagsArgument);
}

/** Like the options of the settings, they stay out of the command's type. */
function addPoolOptions(command: Pick<Command<unknown[]>, 'addOption'>): void {
  const options = {
    '--add-pci': 'add a PCI device from this pool, as POOL or POOL:optional',
    '--remove-pci': 'remove one PCI device of this pool',
    '--add-usb': 'add a USB device from this pool, also to a running VM',
    '--remove-usb': 'remove one USB device of this pool, also from a running VM',
  };
  for (const [flag, help] of Object.entries(options))
    command.addOption(
      new Option(`${flag} <pool>`, `${help} (repeatable)`).argParser(poolsArgument),
    );
}

export function addSet(vm: Command, session: Session): void {
  const command = setCommand(vm);
  addSettingOptions(command, 'change');
  for (const key of editedKeys) command.addOption(removalOption(key));
  addPoolOptions(command);
  addCloudInitOptions(command);
  command
    .option(
      '--unset <option>',
      `remove a setting: ${unsettable.join(', ')} (repeatable)`,
      each(oneOf(unsettable)),
    )
    .option('--disk <disk>', 'the disk that --required applies to, such as disk1')
    .conflicts('select')
    .option(
      '--required <yes|no>',
      'whether the VM needs the disk to start; an optional disk is hot-plugged once it is accessible',
      yesOrNo,
    )
    .note(
      'A change keeps what it does not name. To replace a whole list, add --unset: `--unset check --check tcp:22`.',
    )
    .note(
      'A running guest gets more vCPUs and memory at once, up to the maxima that it was started with. Other sizes, changed network cards (but not their filters and firewalls), hardware, cloud-init and boot settings take effect at the next start or `vm reboot`; the rest at once. `holdfast disk set` changes the settings of a disk.',
    )
    .examples(
      'holdfast vm set web --memory 2GiB --cpus 4',
      'holdfast vm set web --add-ssh-key alice.pub --ip 192.0.2.51/24,gateway=192.0.2.1',
      'holdfast vm set web --nic nic0,bridge=br1,vlan=20 --add-nic bridge=backup',
      'holdfast vm set web --set-nic nic0,filter=ip,ip=192.0.2.50',
      'holdfast vm set web --check http:8080/health --when-failing restart',
      'holdfast vm set web --watchdog yes --add-tags prod',
      'holdfast vm set web --add-usb dongle --remove-pci gpu',
      'holdfast vm set web --priority high --after db --unset anti-affinity',
      'holdfast vm set db1 --anti-affinity db --separate-required yes --affinity h1:2,h2,failback=yes',
      'holdfast vm set web --secure-boot yes --reset-efivars --tpm yes',
      'holdfast vm set --select project:shop --add-tags prod',
      'holdfast vm set db --disk disk1 --required no',
    )
    .action(async (named, { select, dryRun, ...options }) => {
      const name = targetOf(named, { select, dryRun });
      const {
        disk,
        required,
        unset = [],
        yes,
        ...given
      } = await withCloudInitChange<typeof options & CloudInitOptions>(options);
      const { nic = [], addNic, setNic, removeNic = [], ...plain } = withSettingsRead(given);
      const change: VmChangeBody = {
        ...defined({ ...plain, addNics: addNic }),
        ...nicChanges(nic, removeNic),
        ...(setNic && { nicSecurity: byCard(setNic) }),
      };
      const all = withUnset(withParts(change, unset), unset);
      const isEmpty = Object.keys(all).length === 0;
      if (disk === undefined && required === undefined && !isEmpty) {
        const asks = all.resetEfivars === true && !yes;
        const question = asks ? async () => ({ effect: lossText('vm set') }) : undefined;
        if (typeof name !== 'string') return runBatch(session, name, 'set', all, { question });
        if (asks) await confirmLoss(session.io, 'vm set', `Reset the UEFI variables of VM ${name}`);
        return apply(session, name, all);
      }
      if (disk === undefined && required === undefined)
        throw new UsageError('No change was given.');
      if (disk === undefined || required === undefined || !isEmpty || typeof name !== 'string') {
        throw new UsageError('--disk and --required must be used together, without other changes.');
      }
      const info = await session.call('POST /v1/vms/:vm/required', {
        vm: name,
        body: { disk, required },
      });
      const text = required ? 'requires' : 'does not require';
      session.print(info, () => `VM ${info.name} ${text} ${disk}.\n`);
    });
}

/** The option of a list adds to it, unless the list is unset too. */
function withParts(change: VmChangeBody, unset: readonly string[]): VmChangeBody {
  const replaced = unset.map((option) => removable[option]);
  const entries = Object.entries(change).map(([key, value]) => {
    const list = editedKeys.find((one) => one === key && !replaced.includes(one));
    return [list === undefined ? key : listEdits[list].add, value] as const;
  });
  const affinity = change.affinity && affinityChange(change.affinity);
  return { ...Object.fromEntries(entries), ...(affinity && { affinity }) };
}

function withUnset(change: VmChangeBody, unset: readonly string[]): VmChangeBody {
  const fields = Object.entries(removable).filter(
    ([option, key]) => unset.includes(option) && !(key in listEdits && key in change),
  );
  const [both] = fields.find(([, field]) => field in change) ?? [];
  if (both !== undefined) throw new UsageError(`--${both} and --unset ${both} exclude each other.`);
  const empty = fields.map(([, field]) => [field, settingOf(field).default ?? null] as const);
  return { ...change, ...Object.fromEntries(empty) };
}

async function apply(session: Session, name: string, change: VmChangeBody): Promise<void> {
  const { boot, ...others } = change;
  if (boot !== undefined && Object.keys(others).length === 0) {
    const info = await session.call('POST /v1/vms/:vm/boot', { vm: name, body: { boot } });
    return session.print(info, () => `VM ${info.name} will boot ${boot} at its next start.\n`);
  }
  const info = await session.call('PATCH /v1/vms/:vm', { vm: name, body: change });
  session.print(info, changedText);
  warnOfLag(session, info);
  await warnIfOneHost(session, info);
}

type NamedNic = readonly [name: string, card: NicChangeBody];

function namedNic(text: string): NamedNic {
  const [name, card] = splitCardName(text);
  return [name, nicChangeArgument(card)];
}

function nicChanges(replaced: readonly NamedNic[], removed: readonly string[]): VmChangeBody {
  const entries = [...replaced, ...removed.map((name) => [name, null] as const)];
  return entries.length === 0 ? {} : { nics: byCard<NicChangeBody | null>(entries) };
}

function byCard<Value>(entries: readonly (readonly [string, Value])[]): Record<string, Value> {
  const twice = entries.find(([name], index) => entries.findIndex(([one]) => one === name) < index);
  if (twice !== undefined) {
    const hint = 'Name each card (`--nic nic1,bridge=br1`), or add one with --add-nic.';
    throw new UsageError(`${twice[0]} is changed twice.`, hint);
  }
  return Object.fromEntries(entries);
}
