export { backupScheduleId } from './schedules.ts';
