# Schedules a job of 1 MB that fails once, and exits with 0 when its retry has run.
# Usage: REDIS_URL=redis://... sidekiq -r ./sidekiq_app.rb
require 'securerandom'
require 'sidekiq/api'

PAYLOAD = SecureRandom.hex(500_000)
ATTEMPTS = Queue.new

class FlakyJob
  include Sidekiq::Worker

  def perform(payload)
    ATTEMPTS << payload
    raise 'the first attempt fails' if ATTEMPTS.size == 1
  end
end

def wait_for(description)
  deadline = Time.now + 60
  until (result = yield)
    raise "timed out waiting for #{description}" if Time.now > deadline

    sleep 0.05
  end
  result
end

def run_scenario
  FlakyJob.perform_in(0.5, PAYLOAD)
  # Sidekiq's own back-off is at least 15 s. The poller still has to move the job to its queue.
  wait_for('the failed job') { Sidekiq::RetrySet.new.first }.reschedule(Time.now)
  wait_for('the retry') { ATTEMPTS.size == 2 }
  raise 'the payload has changed' unless [ATTEMPTS.pop, ATTEMPTS.pop].all?(PAYLOAD)
  raise 'a job is left over' unless Sidekiq::RetrySet.new.size + Sidekiq::ScheduledSet.new.size == 0
end

Sidekiq.configure_server do |config|
  config.options[:poll_interval_average] = 0.1
  # The default handler logs the whole job.
  config.error_handlers.replace([->(error, _context) { warn error.message }])
  config.on(:startup) do
    Thread.new do
      run_scenario
      exit!(0)
    rescue StandardError => e
      warn e.full_message
      exit!(1)
    end
  end
end
