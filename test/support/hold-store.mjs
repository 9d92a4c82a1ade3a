// Holds the LevelDB lock on the given directory until killed.
import { ClassicLevel } from 'classic-level';

await new ClassicLevel(process.argv[2]).open();
process.stdout.write('held\n');
setInterval(() => undefined, 1000);
