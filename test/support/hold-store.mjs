// Holds the LevelDB lock on the given directory until killed.
import { Level } from 'level';

await new Level(process.argv[2]).open();
process.stdout.write('held\n');
setInterval(() => undefined, 1000);
