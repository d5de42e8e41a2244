export { zoneMigrationCommandLine } from './supported-machines.ts';
