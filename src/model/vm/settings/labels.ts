// The settings by which people organise VMs. The guest does not see them.

import { labelRule } from '../../names.ts';
import { maxDescriptionLength, maxTags, tagPattern } from '../machine-settings.ts';
import { templateNeed } from '../template.ts';
import { flag, type SettingTable } from './setting.ts';

const label = { applies: 'now', copy: 'kept' } as const;

export const labelSettings = {
  project: {
    type: {
      kind: 'text',
      pattern: labelRule.pattern,
      description: labelRule.syntax,
      mark: 'project',
    },
    ...label,
    isChosen: true,
    meaning: 'The project that the VM belongs to.',
    changeMeaning:
      'Moves the VM to this project, or with null out of its project. A role in a project is not enough.',
    defaultText: "none, or a member's only project",
    option: '--project <project>',
    help: "its project (default: none, or a member's only one)",
    changeHelp: 'move it to this project',
  },
  tags: {
    type: {
      kind: 'list',
      item: {
        kind: 'text',
        pattern: tagPattern,
        description:
          'a tag of at most 64 letters, digits and _ . : = + / -, starting with a letter, digit or _',
      },
      maxItems: maxTags,
      description: `a list of at most ${maxTags} tags`,
    },
    default: [],
    normalise: (tags: readonly string[]): string[] => [...new Set(tags)].sort(),
    ...label,
    meaning: 'Tags, by which the list of VMs can be filtered.',
    changeMeaning: 'Replaces all tags.',
    option: '--tags <tags>',
    help: 'tags, such as prod,team=web',
    changeHelp: 'replace its tags, such as prod,team=web',
    form: { part: 'labels', label: 'Tags', hint: 'Such as prod, team=web.' },
  },
  description: {
    type: {
      kind: 'text',
      maxLength: maxDescriptionLength,
      description: `text of at most ${maxDescriptionLength} characters`,
    },
    default: '',
    ...label,
    meaning: 'Notes for people. Every user can read them.',
    changeMeaning: 'As at creation; empty text removes it.',
    option: '--description <text>',
    help: 'notes for people',
    form: { part: 'labels', label: 'Description', hint: 'Every user can read it.', hasLines: true },
  },
  template: {
    type: flag,
    default: false,
    ...label,
    need: templateNeed,
    meaning: 'A template is only cloned, and cannot be started.',
    changeMeaning: 'Marks a VM that is off as a template, or unmarks it.',
    option: '--template',
    help: 'mark it as a template, which is only cloned and cannot be started',
    changeHelp: 'whether it is a template, which is only cloned',
  },
  removalLock: {
    type: flag,
    default: false,
    ...label,
    copy: 'identity',
    meaning: 'Refuse to remove the VM, and to remove or replace its disks.',
    option: '--removal-lock',
    help: 'refuse to remove it, and to remove or replace its disks',
    changeHelp: 'whether removing it, and removing or replacing its disks, is refused',
    shownAs: 'removal lock',
    form: {
      part: 'labels',
      label: 'Lock against removal',
      hint: 'Nobody can remove the VM or a disk, restore a backup over it, or revert it, until this is turned off.',
    },
  },
} as const satisfies SettingTable;
