import type { GenesisHost } from '../../domain/hosts.ts';

export const HOSTS = { cidr: '192.168.10.0/24' };

export const GENESIS: GenesisHost = {
  id: 'i-ffff0123456789ab',
  address: '192.168.10.5',
  tokenSha256: 'a'.repeat(64),
  expiresAt: '2030-01-31T13:00:00.000Z',
};
