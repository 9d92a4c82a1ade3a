import { CertCommand } from '../../src/cli/cert-command.js';

export default class CertList extends CertCommand<typeof CertList> {
  static override summary = 'List certificates with their hosts and expiry dates';
  static override examples = ['<%= config.bin %> cert list --dir certs'];

  async run(): Promise<void> {
    const { listCertificates } = await import('../../src/launcher/certificates.js');
    await this.printCertificates(await listCertificates(this.flags.dir));
  }
}
