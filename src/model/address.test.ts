import { describe, expect, it } from 'vitest';
import { parseAddress, readAddress } from './address.ts';

describe('an address that a person wrote', () => {
  it.each([
    ['127.0.9.11', '127.0.9.11:7440'],
    ['127.0.9.11:80', '127.0.9.11:80'],
    ['0.0.0.0', '0.0.0.0:7440'],
    ['192.168.001.002:7440', '192.168.001.002:7440'],
    ['node1', 'node1:7440'],
    ['1st.Example.org.', '1st.Example.org.:7440'],
    ['fd00::1', '[fd00::1]:7440'],
    ['::', '[::]:7440'],
    ['[fd00::1]', '[fd00::1]:7440'],
    ['[fd00::1:7440]', '[fd00::1:7440]:7440'],
    ['[::ffff:10.0.0.1]:9', '[::ffff:10.0.0.1]:9'],
    ['1:2:3:4:5:6:7:8', '[1:2:3:4:5:6:7:8]:7440'],
  ])('%s is %s', (text, address) => {
    expect(readAddress(text, 'storage')).toEqual({ address });
    expect(parseAddress(address)).not.toBeNull();
  });

  it('gets the port of its network', () => {
    expect(readAddress('10.0.0.1', 'ha')).toEqual({ address: '10.0.0.1:7441' });
  });

  it.each([
    ['127.0.9.300:7440', 'four numbers from 0 to 255'],
    ['10.0.1', 'four numbers'],
    ['10.0.0.1.', 'four numbers'],
    ['7440', 'four numbers'],
    ['10.0.0.010', 'octal'],
    ['10.0.0.1/24', 'leave out the prefix length: 10.0.0.1'],
    ['10.0.0.1:0', 'from 1 to 65535'],
    ['10.0.0.1:65536', 'from 1 to 65535'],
    ['fd00::1:7440', '[fd00::1]:7440'],
    ['fd00::1:17440', '[fd00::1]:17440'],
    ['[fd00:::1]:7440', 'not an IPv6 address'],
    ['[1:2:3]', 'not an IPv6 address'],
    ['fe80::1%eth0', 'zone'],
    ['a..b', 'not a host name'],
    ['-a', 'not a host name'],
    [':7440', 'expected an IP address'],
    ['', 'expected an IP address'],
  ])('%s is refused: %s', (text, cause) => {
    expect(readAddress(text, 'storage')).toEqual({ problem: expect.stringContaining(cause) });
  });
});

it('a stored address is read even if its host is impossible', () => {
  expect(parseAddress('127.0.9.300:7440')).toEqual({ host: '127.0.9.300', port: 7440 });
});
