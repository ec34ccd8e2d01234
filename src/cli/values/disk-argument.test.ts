import { homedir } from 'node:os';
import { expect, it } from 'vitest';
import { diskArguments } from './disk-argument.ts';

const share = '/run/gvfs/smb-share:server=nas,share=vms,user=me/web.img';

it.each([
  ['20G', { sizeBytes: 20 * 2 ** 30 }],
  ['1.1G,required=off', { sizeBytes: 1127 * 2 ** 20, required: false }],
  ['policy=single,size=1g', { sizeBytes: 2 ** 30, policy: 'single' }],
  ['1G,from=~/a,b.raw', { sizeBytes: 2 ** 30, from: { file: `${homedir()}/a,b.raw` } }],
  ['from=a,,size=1G,format=raw', { from: { file: 'a,size=1G', format: 'raw' } }],
  ['format=raw,path=/dev/vg/a', { path: '/dev/vg/a', format: 'raw' }],
  ['path=~/a.img', { path: `${homedir()}/a.img` }],
  ['path=/a,,cache=none.img', { path: '/a,cache=none.img' }],
  ['path=/a,,,format=raw', { path: '/a,', format: 'raw' }],
  ['path=/Smith, John.img', { path: '/Smith, John.img' }],
  [`path=${share}`, { path: share }],
])('--disk %s is understood', (text, disk) => {
  expect(diskArguments(text)).toEqual([disk]);
});

it.each([
  ['path=/a.qcow2,format=qcow2,cache=none', '"cache=none": a disk with path= takes only format='],
  ['path=/a.qcow2,required=no', '"required=no"'],
  ['path=/dev/vg/a,iothread=1', '"iothread=1"'],
  ['path=/dev/vg/a,ro', '"ro"'],
  ['path=/a.img,snapshot', '"snapshot"'],
  ['path=/a.img,base=/b.img', '"base=/b.img"'],
  ['path=/a.img,', '"": a disk with path='],
  ['path=/a,format=raw,format=qcow2', 'format is given twice'],
  ['path=/a.vmdk,format=vmdk', 'Import the image with from=FILE'],
  ['from=~bob/a.img', 'Only ~/ is expanded'],
  ['1G,policy=a,policy=b', 'policy is given twice'],
  ['1G,format=qcow2', 'format= needs from= or path='],
  ['policy=single', 'Expected a size, from=FILE or path=PATH'],
  ['20', 'the unit is missing'],
  ['1,5G', 'decimals or thousands'],
])('--disk %s is refused', (text, why) => {
  expect(() => diskArguments(text)).toThrow(why);
});
