# Drives redis-rb. See client-matrix.test.ts for the protocol.
require 'redis'

HOST = '127.0.0.1'
mode, *ports = ARGV
login = { username: 'app', password: ENV['PASSWORD'] }
options = { ssl: true, ssl_params: { ca_file: ENV['CA_FILE'] }, **login }
client =
  case mode
  when 'cluster'
    Redis.new(cluster: ports.map { |port| "rediss://#{HOST}:#{port}" }, **options)
  when 'sentinel'
    sentinels = ports.map { |port| { host: HOST, port: port.to_i, **login } }
    Redis.new(host: 'mymaster', sentinels: sentinels, db: 1, **options)
  else
    Redis.new(host: HOST, port: ports[0].to_i, db: 1, **options)
  end

$stdout.sync = true
$stdin.each_line do |line|
  verb, *keys = line.split
  if verb == 'read'
    puts (mode == 'cluster' ? keys.map { |key| client.get(key) } : client.mget(keys)).join(' ')
  else
    write = ->(target) { keys.each { |key| target.set(key, key) } }
    mode == 'cluster' ? write.call(client) : client.multi(&write)
    puts 'OK'
  end
rescue StandardError => e
  puts e.message.inspect
end
